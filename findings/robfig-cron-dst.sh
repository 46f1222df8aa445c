#!/bin/sh
# robfig/cron 3.0.1, which Kubernetes uses for CronJobs: where daylight saving skips midnight, a
# schedule for Saturdays also runs on Sunday. Where it shifts by half an hour, a daily schedule
# misses a day although its time exists. Expected: Sat-16 and Sun-06.
# Output seen: Havana=Sun-10 Lord_Howe=Mon-07
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat >main.go <<'GO'
package main

import (
	"fmt"
	"time"
	_ "time/tzdata"

	"github.com/robfig/cron/v3"
)

func next(spec, after string) string {
	schedule, _ := cron.ParseStandard(spec)
	from, _ := time.Parse(time.RFC3339, after)
	return schedule.Next(from).Format("Mon-02")
}

func main() {
	fmt.Printf("Havana=%s Lord_Howe=%s\n",
		next("TZ=America/Havana 0 14 * * sat", "2024-03-09T14:00:00-05:00"),
		next("TZ=Australia/Lord_Howe 19 2 * * *", "2025-04-05T02:19:00+11:00"))
}
GO
go mod init probe 2>/dev/null
go get github.com/robfig/cron/v3@v3.0.1 2>/dev/null
seen=$(go run .)
echo "$seen"
test "$seen" = 'Havana=Sun-10 Lord_Howe=Mon-07'
