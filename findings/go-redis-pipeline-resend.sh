#!/bin/sh
# go-redis 9.24.1 with default options: if the first reply of a pipeline is LOADING or TRYAGAIN, it
# resends the whole pipeline, including the commands that have succeeded, and reports no error. A
# stub rejects the first of two INCRs once. Expected: the second INCR is applied once.
# Output seen: LOADING=2,<nil> TRYAGAIN=2,<nil> ERR=1,ERR once
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat >main.go <<'GO'
package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"

	"github.com/redis/go-redis/v9"
)

// serve replies to commands whose arguments contain no line breaks.
func serve(connection net.Conn, code string, first, second *atomic.Int64) {
	lines := bufio.NewScanner(connection)
	for lines.Scan() {
		var count int
		fmt.Sscanf(lines.Text(), "*%d", &count)
		for range 2 * count {
			lines.Scan()
		}
		switch key := lines.Text(); {
		case key == "second":
			fmt.Fprintf(connection, ":%d\r\n", second.Add(1))
		case key != "first":
			fmt.Fprint(connection, "-ERR unknown command\r\n")
		case first.Add(1) == 1:
			fmt.Fprintf(connection, "-%s once\r\n", code)
		default:
			fmt.Fprint(connection, ":1\r\n")
		}
	}
}

func probe(code string) string {
	var first, second atomic.Int64
	listener, _ := net.Listen("tcp", "127.0.0.1:0")
	go func() {
		for {
			connection, _ := listener.Accept()
			go serve(connection, code, &first, &second)
		}
	}()
	ctx := context.Background()
	pipeline := redis.NewClient(&redis.Options{Addr: listener.Addr().String()}).Pipeline()
	pipeline.Incr(ctx, "first")
	pipeline.Incr(ctx, "second")
	_, err := pipeline.Exec(ctx)
	return fmt.Sprintf("%s=%d,%v", code, second.Load(), err)
}

func main() {
	fmt.Println(strings.Join([]string{probe("LOADING"), probe("TRYAGAIN"), probe("ERR")}, " "))
}
GO
go mod init probe 2>/dev/null
go get github.com/redis/go-redis/v9@v9.24.1 2>/dev/null
seen=$(go run -trimpath .)
echo "$seen"
test "$seen" = 'LOADING=2,<nil> TRYAGAIN=2,<nil> ERR=1,ERR once'
