#!/bin/sh
# @prometheus-io/client 0.16.1, the successor of prom-client, adds two default metrics whose names
# end in their type. Prometheus's own linter rejects both, so a lint of /metrics gains two problems
# after the switch from prom-client 15.1.3. The linter is promlint of client_golang 1.23.2, the
# package behind `promtool check metrics`.
# Output seen, only with the successor:
#   nodejs_eventloop_utilization_histogram metric name should not include type 'histogram'
#   nodejs_eventloop_utilization_summary metric name should not include type 'summary'
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
npm install --silent --no-audit --no-fund --ignore-scripts --prefix . \
  @prometheus-io/client@0.16.1 prom-client@15.1.3
cat >main.go <<'GO'
package main

import (
	"fmt"
	"log"
	"os"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
)

func main() {
	problems, err := promlint.New(os.Stdin).Lint()
	if err != nil {
		log.Fatal(err)
	}
	for _, problem := range problems {
		fmt.Println(problem.Metric, problem.Text)
	}
}
GO
go mod init probe
go get github.com/prometheus/client_golang/prometheus/testutil/promlint@v1.23.2
go build -o lint main.go
cat >probe.cjs <<'JS'
const { collectDefaultMetrics, register } = require(process.argv[2]);

collectDefaultMetrics();
register.metrics().then((text) => process.stdout.write(text));
JS
type_problems() {
  node probe.cjs "$1" >metrics.txt
  ./lint <metrics.txt >problems.txt
  sed -n '/should not include type/p' problems.txt
}
before=$(type_problems prom-client)
seen=$(type_problems @prometheus-io/client)
echo "$seen"
test -z "$before"
test "$seen" = "nodejs_eventloop_utilization_histogram metric name should not include type 'histogram'
nodejs_eventloop_utilization_summary metric name should not include type 'summary'"
