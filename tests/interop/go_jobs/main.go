// Job queues with the official Go client, against the server at NATS_URL. jobs.test.mjs runs it.
package main

import (
	"context"
	"log"
	"os"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func must[T any](value T, err error) T {
	check(err == nil, err)
	return value
}

func check(holds bool, why ...any) {
	if !holds {
		log.Panic(why...)
	}
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	connection := must(nats.Connect(os.Getenv("NATS_URL")))
	js := must(jetstream.New(connection))
	queue := must(js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "ORDERS", Subjects: []string{"orders.>"}, Retention: jetstream.WorkQueuePolicy}))
	dead := must(js.CreateStream(ctx, jetstream.StreamConfig{
		Name: "FAILED", Metadata: map[string]string{"pipit.dead_letters_of": "ORDERS.work"}}))
	consumer := must(queue.CreateConsumer(ctx, jetstream.ConsumerConfig{
		Durable: "work", AckWait: time.Hour,
		Metadata: map[string]string{"pipit.nak_delays": "1h", "pipit.parallel_keys": "2"}}))
	for _, subject := range []string{"orders.ann.placed", "orders.ann.paid", "orders.bob.placed", "orders.bob.paid"} {
		must(js.Publish(ctx, subject, nil))
	}
	next := func(subject string) jetstream.Msg {
		job := must(consumer.Next(jetstream.FetchMaxWait(time.Minute)))
		check(job.Subject() == subject, job.Subject(), " came instead of ", subject)
		return job
	}

	// Ann's first job waits for an hour and holds her second one. Bob goes on.
	check(next("orders.ann.placed").Nak() == nil)
	check(next("orders.bob.placed").TermWithReason("no such article") == nil)
	paid := next("orders.bob.paid")
	// A termination frees its key at once, and the dead letter follows.
	for must(queue.Info(ctx)).State.Msgs > 3 {
		time.Sleep(10 * time.Millisecond)
	}
	letter := must(dead.GetMsg(ctx, 1))
	check(letter.Header.Get("Pipit-Dead-Text") == "no such article", letter.Header)

	answer := must(connection.RequestWithContext(ctx, "$JS.API.PIPIT.REPLAY.FAILED.ORDERS.work", []byte("{}")))
	check(strings.Contains(string(answer.Data), `"replayed":1`), string(answer.Data))
	check(paid.DoubleAck(ctx) == nil)
	again := next("orders.bob.placed")
	place := must(again.Metadata())
	check(place.Sequence.Stream == 3 && place.NumDelivered == 1 && place.NumPending == 1, place)
	check(again.DoubleAck(ctx) == nil)
	for must(dead.Info(ctx)).State.Msgs > 0 {
		time.Sleep(10 * time.Millisecond)
	}
	check(must(consumer.Info(ctx)).NumPending == 1)
}
