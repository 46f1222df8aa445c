#!/bin/sh
# cert-manager 1.21.3: the function with which the CA issuer signs gives a certificate 90 days although
# its CA has one day left. The chain stops verifying long before the certificate is due for renewal.
# Expected: an error, or a certificate that ends with its CA.
# Output seen: outlives its CA by 89 days
set -eu
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cd "$folder"
cat >main.go <<'GO'
package main

import (
	"crypto/x509"
	"fmt"
	"time"

	cmapi "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/cert-manager/cert-manager/pkg/util/pki"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func template(spec cmapi.CertificateSpec, publicKey any) *x509.Certificate {
	result := must(pki.CertificateTemplateFromCertificate(&cmapi.Certificate{Spec: spec}))
	result.PublicKey = publicKey
	return result
}

func main() {
	caKey, key := must(pki.GenerateRSAPrivateKey(2048)), must(pki.GenerateRSAPrivateKey(2048))
	root := template(cmapi.CertificateSpec{CommonName: "ca", IsCA: true}, caKey.Public())
	root.NotAfter = time.Now().Add(24 * time.Hour)
	_, ca, err := pki.SignCertificate(root, root, caKey.Public(), caKey)
	request := template(cmapi.CertificateSpec{CommonName: "leaf"}, key.Public())
	bundle := must(pki.SignCSRTemplate([]*x509.Certificate{must(ca, err)}, caKey, request))
	leaf := must(pki.DecodeX509CertificateBytes(bundle.ChainPEM))
	fmt.Printf("outlives its CA by %.0f days\n", leaf.NotAfter.Sub(ca.NotAfter).Hours()/24)
}
GO
go mod init probe 2>/dev/null
# With both modules and these flags, Go reuses the packages that the tests have compiled.
go mod edit -require=github.com/cert-manager/cert-manager@v1.21.3 -require=github.com/fluxcd/pkg/ssa@v0.78.0
seen=$(CGO_ENABLED=0 go run -mod=mod -trimpath '-gcflags=all=-N -l -dwarf=false' .)
echo "$seen"
test "$seen" = 'outlives its CA by 89 days'
