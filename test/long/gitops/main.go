// Prints the health that deployment tools report for Kubernetes objects.
//
// The argument is a JSON file with a list of {"object", "script"}. The output is a JSON list of
// {"kstatus", "argo"}.
package main

import (
	"encoding/json"
	"log"
	"os"

	lua "github.com/yuin/gopher-lua"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	luajson "layeh.com/gopher-json"
	"sigs.k8s.io/cli-utils/pkg/kstatus/status"
)

type input struct {
	Object unstructured.Unstructured `json:"object"`
	Script string                    `json:"script"`
}

type health struct {
	Kstatus string `json:"kstatus"`
	Argo    string `json:"argo"`
}

func main() {
	text, err := os.ReadFile(os.Args[1])
	check(err)
	var inputs []input
	check(json.Unmarshal(text, &inputs))
	results := []health{}
	for _, one := range inputs {
		result, err := status.Compute(&one.Object)
		check(err)
		results = append(results, health{Kstatus: result.Status.String(), Argo: runScript(one)})
	}
	check(json.NewEncoder(os.Stdout).Encode(results))
}

// runScript uses Argo CD's Lua engine with only the base library. Argo CD loads few others.
func runScript(one input) string {
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	lua.OpenBase(state)
	text, err := one.Object.MarshalJSON()
	check(err)
	object, err := luajson.Decode(state, text)
	check(err)
	state.SetGlobal("obj", object)
	check(state.DoString(one.Script))
	return state.GetField(state.Get(-1), "status").String()
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
