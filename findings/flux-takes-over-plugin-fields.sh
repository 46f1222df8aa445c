#!/bin/sh
# fluxcd/pkg/ssa 0.78.0 treats the name "kubectl" in kustomize-controller's clean-up options as a prefix,
# by design. So it also takes over the fields of a kubectl plugin whose field manager is its program's
# name, and the next apply removes them. Yet it leaves those of kubectl scale, which uses a subresource.
# Output seen: taken over: kubectl-example=true example=false scale=false
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat >main.go <<'GO'
package main

import (
	"fmt"

	"github.com/fluxcd/pkg/ssa"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func isTaken(manager, subresource string) bool {
	object := &unstructured.Unstructured{}
	object.SetManagedFields([]metav1.ManagedFieldsEntry{{
		Manager: manager, Subresource: subresource, Operation: "Update", APIVersion: "apps/v1",
		FieldsType: "FieldsV1", FieldsV1: &metav1.FieldsV1{Raw: []byte(`{"f:spec":{"f:replicas":{}}}`)},
	}})
	cleanup := []ssa.FieldManager{{Name: "kubectl", OperationType: "Update"}}
	patches, err := ssa.PatchReplaceFieldsManagers(object, cleanup, "kustomize-controller")
	if err != nil {
		panic(err)
	}
	return len(patches) > 0
}

func main() {
	fmt.Printf("taken over: kubectl-example=%t example=%t scale=%t\n",
		isTaken("kubectl-example", ""), isTaken("example", ""), isTaken("kubectl", "scale"))
}
GO
go mod init probe 2>/dev/null
# With both modules and these flags, Go reuses the packages that the tests have compiled.
go mod edit -require=github.com/cert-manager/cert-manager@v1.21.3 -require=github.com/fluxcd/pkg/ssa@v0.78.0
seen=$(CGO_ENABLED=0 go run -mod=mod -trimpath '-gcflags=all=-N -l -dwarf=false' .)
echo "$seen"
test "$seen" = 'taken over: kubectl-example=true example=false scale=false'
