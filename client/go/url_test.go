package atomicraft

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"math/big"
	"strings"
	"testing"
)

func TestFirstHostNameStandsForIPAddresses(t *testing.T) {
	a, err := parseURL("atomicrafts://10.0.0.1:1,first:1,second:1")
	if err != nil {
		t.Fatal(err)
	}
	// Without a name, gRPC uses the dialed host.
	for address, want := range map[string]string{"10.0.0.1:1": "first", "second:1": ""} {
		if config, _ := a.tlsConfig(address); config.ServerName != want {
			t.Errorf("%s gets the name %q, want %q", address, config.ServerName, want)
		}
	}
}

func TestAddressesNeedNoScheme(t *testing.T) {
	a, err := parseURL("first:1,[::1]:2")
	if err != nil || a.tls != nil || strings.Join(a.addresses, " ") != "first:1 [::1]:2" {
		t.Errorf("got %v and the error %v", a, err)
	}
	if _, err := parseURL("shop:hunter2@first:1"); err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a password without a scheme gives the error %v", err)
	}
}

func TestCADataSkipsACertificateThatOnlyGoRejects(t *testing.T) {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7f)}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	good := base64.RawURLEncoding.EncodeToString(der)
	negative := base64.RawURLEncoding.EncodeToString(bytes.Replace(der, []byte{2, 1, 0x7f}, []byte{2, 1, 0xff}, 1))
	if _, err := parseURL("atomicrafts://a:1?ca-data=" + negative + "." + good); err != nil {
		t.Errorf("a usable CA beside it gives the error %v", err)
	}
	for data, want := range map[string]string{
		negative:                   "negative serial number",
		good + "." + negative[:40]: "cut off or damaged",
		good + "." + good + "AAAA": "cut off or damaged",
		good + ".":                 "cut off or damaged",
	} {
		if _, err := parseURL("atomicrafts://a:1?ca-data=" + data); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}
