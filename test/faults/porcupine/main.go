// Checks a history with Porcupine: porcupine TIME_LIMIT PICTURE_FILE < HISTORY.
//
// It prints a verdict as JSON, and draws the first illegal key in PICTURE_FILE. The time limit applies
// to each key. The models follow docs/guides/counters.md and docs/guides/locks.md.
package main

import (
	"encoding/json"
	"log"
	"maps"
	"math"
	"os"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// never is the return time of a call that may take effect at any later time. To place such a call
// after all others is the same as to say that it had no effect.
const never = math.MaxInt64 / 2

// Porcupine remembers each step with one bit per call, so a long search could exhaust the memory.
const searchBytesMax = 2 << 30

type input struct {
	Counters struct {
		Version       int
		InitialValues [][2]string
		Operations    []operation
	}
	Holds []hold
}

type verdict struct {
	// Checked and Uncovered count the calls that have a response.
	Checked   int      `json:"checked"`
	Uncovered int      `json:"uncovered"`
	Illegal   []string `json:"illegal"`
	Undecided []string `json:"undecided"`
}

// A part is the history of one key. A history is linearizable only if each part is.
type part struct {
	name      string
	model     porcupine.Model
	calls     []porcupine.Operation
	responses int
}

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: porcupine TIME_LIMIT PICTURE_FILE < HISTORY")
	}
	limit, err := time.ParseDuration(os.Args[1])
	must(err)
	var history input
	decoder := json.NewDecoder(os.Stdin)
	// A new field could change what a call does.
	decoder.DisallowUnknownFields()
	must(decoder.Decode(&history))

	parts, uncovered := counterParts(history.Counters.InitialValues, history.Counters.Operations)
	result := verdict{Uncovered: uncovered, Illegal: []string{}, Undecided: []string{}}
	for _, p := range append(parts, lockPart(history.Holds)) {
		switch p.check(limit) {
		case porcupine.Ok:
			result.Checked += p.responses
		case porcupine.Unknown:
			result.Undecided = append(result.Undecided, p.name)
		case porcupine.Illegal:
			if len(result.Illegal) == 0 {
				// Collecting the partial orders is slow, so the first search omits it.
				_, info := porcupine.CheckOperationsVerbose(p.model, p.calls, limit)
				must(porcupine.VisualizePath(p.model, info, os.Args[2]))
			}
			result.Illegal = append(result.Illegal, p.name)
		}
	}
	must(json.NewEncoder(os.Stdout).Encode(result))
}

// check spends at most half of the time on shortcuts.
func (p part) check(limit time.Duration) porcupine.CheckResult {
	start := time.Now()
	for _, unknownInRowMax := range unknownInRowLimits {
		left := limit/2 - time.Since(start)
		if p.hasUnknownWrites() && left > 0 && p.limited(unknownInRowMax).search(left) == porcupine.Ok {
			return porcupine.Ok
		}
	}
	return p.search(max(limit/2, limit-time.Since(start)))
}

func (p part) search(limit time.Duration) porcupine.CheckResult {
	// This model refuses all steps once the memory is used up, which ends the search.
	bounded, stepsLeft := p.model, searchBytesMax/(len(p.calls)/8+128)
	bounded.Step = func(state, call, result any) (bool, any) {
		isLegal, next := p.model.Step(state, call, result)
		if isLegal {
			stepsLeft--
		}
		return isLegal && stepsLeft > 0, next
	}
	result := porcupine.CheckOperationsTimeout(bounded, p.calls, limit)
	if result == porcupine.Illegal && stepsLeft <= 0 {
		return porcupine.Unknown
	}
	return result
}

// numberRows replaces the callers' IDs with the rows of the picture, which start at 0. A call that
// never returns gets its own row, because it would cover the later calls of its caller.
func numberRows(calls []porcupine.Operation) {
	rows := map[int]bool{}
	for _, call := range calls {
		rows[call.ClientId] = true
	}
	callers := slices.Sorted(maps.Keys(rows))
	next := len(callers)
	for at, call := range calls {
		calls[at].ClientId, _ = slices.BinarySearch(callers, call.ClientId)
		if call.Return == never {
			calls[at].ClientId = next
			next++
		}
	}
}

func nanoseconds(ms float64) int64 { return int64(math.Round(ms * 1e6)) }

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
