// The clients of bench/storm.py. All connect at once with TLS, and retry as the official clients do. The program prints one
// line of JSON when all are connected, or at its time limit, and keeps the connections until its standard input ends.
package main

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"
)

var (
	port       = flag.Int("port", 0, "the server's port on 127.0.0.1")
	logins     = flag.String("logins", "", "a file with the JSON of one CONNECT for each client")
	websocket  = flag.Bool("websocket", false, "connect by WebSocket")
	timeout    = flag.Duration("timeout", 2*time.Second, "for each attempt")
	retry      = flag.Duration("retry", 2*time.Second, "the pause after a failure, to which up to half is added")
	roundTrip  = flag.Duration("round-trip", 0, "the delay of each flight")
	limit      = flag.Duration("limit", time.Minute, "for the whole storm")
	atOnce     = flag.Int("at-once", 0, "the most clients that connect at a time; 0: all")
	helloRetry = flag.Bool("hello-retry", false, "also offer P-256, without a key share")
)

// Delays the first write after a read, as if the server's flight and the answer had crossed a slow network.
type distant struct {
	net.Conn
	hasRead bool
}

func (d *distant) Read(p []byte) (int, error) {
	d.hasRead = true
	return d.Conn.Read(p)
}

func (d *distant) Write(p []byte) (int, error) {
	if d.hasRead {
		time.Sleep(*roundTrip)
	}
	d.hasRead = false
	return d.Conn.Write(p)
}

// The server's frames are not masked, so their text can be searched as it is.
func await(reader *bufio.Reader, text string) error {
	for {
		line, err := reader.ReadString('\n')
		if err != nil || strings.Contains(line, text) {
			return err
		}
		if strings.Contains(line, "-ERR") {
			return errors.New(line)
		}
	}
}

// A binary frame with a mask of zeros.
func frame(text string) string {
	if !*websocket {
		return text
	}
	if len(text) < 126 {
		return string([]byte{0x82, 0x80 | byte(len(text)), 0, 0, 0, 0}) + text
	}
	return string([]byte{0x82, 0xfe, byte(len(text) >> 8), byte(len(text)), 0, 0, 0, 0}) + text
}

func logIn(socket net.Conn, config *tls.Config, login string) error {
	if !*websocket {
		if err := await(bufio.NewReader(socket), "INFO "); err != nil {
			return err
		}
	}
	secure := tls.Client(socket, config)
	reader := bufio.NewReaderSize(secure, 512)
	if *websocket {
		_, err := io.WriteString(secure, "GET / HTTP/1.1\r\nHost: localhost\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
			"Sec-WebSocket-Key: c3Rvcm0gb2YgY2xpZW50cw==\r\nSec-WebSocket-Version: 13\r\n\r\n")
		if err == nil {
			err = await(reader, "INFO ")
		}
		if err != nil {
			return err
		}
	}
	if _, err := io.WriteString(secure, frame("CONNECT "+login+"\r\nPING\r\n")); err != nil {
		return err
	}
	return await(reader, "PONG")
}

// Returns nil if the attempt has failed.
func attempt(config *tls.Config, login string) net.Conn {
	dialer := net.Dialer{Deadline: time.Now().Add(*timeout), KeepAlive: -1}
	socket, err := dialer.Dial("tcp", fmt.Sprintf("127.0.0.1:%d", *port))
	if err != nil {
		return nil
	}
	if socket.SetDeadline(dialer.Deadline) != nil || logIn(&distant{Conn: socket}, config, login) != nil {
		socket.Close()
		return nil
	}
	return socket
}

func main() {
	flag.Parse()
	text, err := os.ReadFile(*logins)
	if err != nil {
		log.Fatal(err)
	}
	all := strings.Split(strings.TrimSpace(string(text)), "\n")
	// The benchmark makes its own certificate. The client still verifies the handshake's signature.
	config := &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
	if *helloRetry {
		config.CurvePreferences = append(config.CurvePreferences, tls.CurveP256)
	}
	if *atOnce == 0 {
		*atOnce = len(all)
	}
	var attempts atomic.Int64
	turns, arrived := make(chan struct{}, *atOnce), make(chan net.Conn, len(all))
	began := time.Now()
	for _, login := range all {
		go func(login string) {
			turns <- struct{}{}
			defer func() { <-turns }()
			for time.Since(began) < *limit {
				attempts.Add(1)
				if socket := attempt(config, login); socket != nil {
					arrived <- socket
					return
				}
				time.Sleep(*retry + time.Duration(rand.Int63n(int64(*retry)/2+1)))
			}
		}(login)
	}
	var connected []net.Conn
	for end := time.After(*limit); end != nil && len(connected) < len(all); {
		select {
		case socket := <-arrived:
			connected = append(connected, socket)
		case <-end:
			end = nil
		}
	}
	result := map[string]any{"connected": len(connected), "attempts": attempts.Load(), "seconds": time.Since(began).Seconds()}
	if err := json.NewEncoder(os.Stdout).Encode(result); err != nil {
		log.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, os.Stdin)
	for _, socket := range connected {
		socket.Close()
	}
}
