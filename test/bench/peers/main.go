// Command peers contains the baselines of the benchmark: etcd, load generators that make unary
// calls with standard Go clients, and one for the Redis protocol.
// The program name (argv[0]) selects which one runs.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"go.etcd.io/etcd/server/v3/etcdmain"
)

// A client makes the calls of a load.
type client interface {
	// compareExchange returns the resulting value: next, or the current value on a mismatch.
	compareExchange(ctx context.Context, key, expected, next int64) (int64, error)
	// add adds 1 and returns the resulting value.
	add(ctx context.Context, key int64) (int64, error)
	get(ctx context.Context, key int64) (int64, error)
	// raise takes each key from next-1 to next, in one call.
	raise(ctx context.Context, keys keyRange, next int64) error
	sum(ctx context.Context, keys keyRange) (int64, error)
}

// The password of every system. SSL_CERT_FILE names the authority of their certificates.
var password = os.Getenv("BENCH_PASSWORD")

// A connector creates a client that uses TLS and the password.
type connector func(address string) (client, error)

var generators = map[string]func(address string) error{
	"etcd-load":   serveEtcd,
	"atomic-load": func(address string) error { return serveClient(connectAtomic, address) },
	"atomic-open": serveOpen,
	"resp-load":   serveResp,
}

func main() {
	name := filepath.Base(os.Args[0])
	if name == "etcd" {
		go endWithInput()
		etcdmain.Main(os.Args)
		return
	}
	generate, known := generators[name]
	if !known || len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: run as etcd, or as etcd-load, atomic-load, atomic-open or resp-load with the server addresses")
		os.Exit(2)
	}
	if err := generate(os.Args[1]); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", name, err)
		os.Exit(1)
	}
}

// endWithInput exits when standard input closes, so that etcd stops with its parent process.
func endWithInput() {
	_, _ = io.Copy(io.Discard, os.Stdin)
	os.Exit(1)
}

// serveClient spreads the connections over the comma-separated addresses, as a Service would. A client
// that all callers share gets all addresses. The clients stay open, because a login takes longer than a slot.
func serveClient(connect connector, addresses string) error {
	pools := map[int][]client{}
	return serve(func(o command) (countingReport, error) {
		members := strings.Split(addresses, ",")
		if o.Connections == 1 {
			members = []string{addresses}
		}
		for i := len(pools[o.Connections]); i < o.Connections; i++ {
			c, err := connect(members[i%len(members)])
			if err != nil {
				return countingReport{}, err
			}
			pools[o.Connections] = append(pools[o.Connections], c)
		}
		return count(pools[o.Connections], o.plan)
	})
}

// serve handles one JSON command per input line and writes one JSON report per line.
func serve[Command, Report any](handle func(Command) (Report, error)) error {
	commands := bufio.NewScanner(os.Stdin)
	reports := json.NewEncoder(os.Stdout)
	for commands.Scan() {
		var o Command
		if err := json.Unmarshal(commands.Bytes(), &o); err != nil {
			return err
		}
		r, err := handle(o)
		if err != nil {
			return err
		}
		if err := reports.Encode(r); err != nil {
			return err
		}
	}
	return commands.Err()
}

// A command is one line of standard input.
type command struct {
	plan
	// Count over this many connections, and verify the total.
	Connections int `json:"connections"`
}
