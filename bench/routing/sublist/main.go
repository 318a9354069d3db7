// Measures nats-server's Sublist, with its cache, as ../measurement.cc measures Pipit's trie.
// ../sublist.cc writes the input, and reads the output.
package main

import (
	"fmt"
	"io"
	"log"
	"os"
	"slices"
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

// Returns the matches per second, and the next position in the subjects.
func read(list *server.Sublist, subjects []string, next int, duration time.Duration) (uint64, int) {
	const lookupsPerTurn = 256
	start, done := time.Now(), 0
	for ; time.Since(start) < duration; done += lookupsPerTurn {
		for range lookupsPerTurn {
			list.Match(subjects[next])
			if next++; next == len(subjects) {
				next = 0
			}
		}
	}
	return uint64(float64(done) / time.Since(start).Seconds()), next
}

func main() {
	input, err := io.ReadAll(os.Stdin)
	check(err)
	lines := strings.Split(strings.TrimSuffix(string(input), "\n"), "\n")
	var readers, writers, runs, runMs, counted, size int
	_, err = fmt.Sscan(lines[0], &readers, &writers, &runs, &runMs, &counted, &size)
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
	positions := make([]int, readers)
	for reader := range readers {
		positions[reader] = len(subjects) / readers * reader
	}
	rates := make([]uint64, runs)
	for run := range runs {
		var group sync.WaitGroup
		for reader := range readers {
			group.Go(func() {
				rate, next := read(list, subjects, positions[reader], time.Duration(runMs)*time.Millisecond)
				positions[reader] = next
				atomic.AddUint64(&rates[run], rate)
			})
		}
		group.Wait()
	}
	slices.Sort(rates)
	fmt.Println(subscribers, 1e9*float64(readers)/float64(rates[runs/2]))
}
