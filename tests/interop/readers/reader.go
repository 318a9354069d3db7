// A back end with nats.go: see ../hostile_bytes_test.py.
package main

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/nats-io/nats.go"
)

func main() {
	failed := func(_ *nats.Conn, err error) { fmt.Println("error", err) }
	connection, err := nats.Connect(os.Args[1], nats.DisconnectErrHandler(failed),
		nats.ErrorHandler(func(c *nats.Conn, _ *nats.Subscription, err error) { failed(c, err) }))
	if err != nil {
		log.Fatal(err)
	}
	for _, subject := range os.Args[2:] {
		_, err := connection.Subscribe(subject, func(message *nats.Msg) {
			if bytes.HasPrefix(message.Data, []byte("ordinary")) {
				fmt.Println(subject, string(message.Data))
			} else {
				fmt.Println(subject, "other")
			}
			_ = message.Respond([]byte("done")) // it fails without a valid reply subject
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	if err := connection.Flush(); err != nil {
		log.Fatal(err)
	}
	fmt.Println("ready")
	_, _ = io.Copy(io.Discard, os.Stdin)
}
