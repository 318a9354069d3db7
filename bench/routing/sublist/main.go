// Measures nats-server's Sublist, with its cache, as ../measurement.cc measures Pipit's trie.
// ../sublist.cc writes the input, and reads the output.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func changeSubscriptions(list *server.Sublist, subscriptions []string) {
	for i := 0; ; i++ {
		subject, queue, _ := strings.Cut(subscriptions[i%len(subscriptions)], " ")
		extra := server.NewBenchSubscription(subject, queue)
		check(list.Insert(extra))
		check(list.Remove(extra))
	}
}

// One thread that matches, and the inboxes of its requests.
type reader struct {
	list     *server.Sublist
	subjects []string
	next     int // in subjects

	period, sinceChange int // in matches; a period of 0 changes no inbox
	prefix              string
	inboxes             []*server.BenchSubscription // a ring of the open ones
	opened, closed      int
}

func (r *reader) changeInbox() {
	if r.opened-r.closed == len(r.inboxes) {
		check(r.list.Remove(r.inboxes[r.closed%len(r.inboxes)]))
		r.closed++
		return
	}
	inbox := server.NewBenchSubscription(r.prefix+strconv.Itoa(1_000_000_000+r.opened), "")
	check(r.list.Insert(inbox))
	r.inboxes[r.opened%len(r.inboxes)] = inbox
	r.opened++
}

// Returns the matches per second.
func (r *reader) read(duration time.Duration) uint64 {
	const lookupsPerTurn = 256
	// Local copies, because readers that are neighbours in memory would share a cache line.
	next, sinceChange := r.next, r.sinceChange
	start, done := time.Now(), 0
	for ; time.Since(start) < duration; done += lookupsPerTurn {
		for range lookupsPerTurn {
			r.list.Match(r.subjects[next])
			if next++; next == len(r.subjects) {
				next = 0
			}
			if sinceChange++; sinceChange == r.period {
				sinceChange = 0
				r.changeInbox()
			}
		}
	}
	r.next, r.sinceChange = next, sinceChange
	return uint64(float64(done) / time.Since(start).Seconds())
}

func main() {
	input, err := io.ReadAll(os.Stdin)
	check(err)
	lines := strings.Split(strings.TrimSuffix(string(input), "\n"), "\n")
	var readers, writers, runs, runMs, counted, size, period, openInboxes int
	_, err = fmt.Sscan(lines[0], &readers, &writers, &runs, &runMs, &counted, &size, &period, &openInboxes)
	check(err)
	subscriptions, subjects := lines[1:1+size], lines[1+size:]

	list := server.NewSublistWithCache()
	for _, line := range subscriptions {
		subject, queue, _ := strings.Cut(line, " ")
		check(list.Insert(server.NewBenchSubscription(subject, queue)))
	}
	subscribers := 0
	for _, subject := range subjects[:counted] {
		subscribers += list.Match(subject).CountSubscribers()
	}
	for range writers {
		go changeSubscriptions(list, subscriptions)
	}
	threads := make([]*reader, readers)
	for i := range readers {
		threads[i] = &reader{list: list, subjects: subjects, next: len(subjects) / readers * i, period: period,
			prefix: fmt.Sprintf("_INBOX.%dpH2dK0Zq0T8a", i), inboxes: make([]*server.BenchSubscription, openInboxes)}
	}
	rates := make([]uint64, runs)
	for run := range runs {
		var group sync.WaitGroup
		for _, thread := range threads {
			group.Go(func() {
				atomic.AddUint64(&rates[run], thread.read(time.Duration(runMs)*time.Millisecond))
			})
		}
		group.Wait()
	}
	slices.Sort(rates)
	fmt.Println(subscribers, 1e9*float64(readers)/float64(rates[runs/2]))
}
