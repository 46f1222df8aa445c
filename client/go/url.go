package atomicraft

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	urlForm      = "atomicraft://USER:PASSWORD@HOST:PORT[,HOST:PORT...], or atomicrafts:// for TLS"
	urlLengthMax = 65536
	// Offered in ALPN, this gets the members' certificate even if the public one has the dialed name.
	membersProtocol = "atomicraft-members"
)

// A peer ID may have an index and a role after its port.
var addressPattern = regexp.MustCompile(`^((?:[\w.-]+|\[[0-9a-fA-F:.]+\]):(\d{1,5}))(?::\d+){0,2}$`)

// access is how a client reaches its servers and identifies itself.
type access struct {
	addresses     []string
	authorization string
	tls           *tls.Config // Nil for plaintext.
	caFile        string
	caData        *x509.CertPool
	serverNames   string
}

// parseURL's errors quote nothing, because any part of a malformed URL may be the password. The
// standard parser accepts only one host, and its errors contain their input.
func parseURL(text string) (*access, error) {
	scheme, rest, hasScheme := strings.Cut(strings.TrimSpace(text), "://")
	// A password needs a scheme, which says whether it may be sent in plaintext.
	if !hasScheme && !strings.Contains(text, "@") {
		scheme, rest = "atomicraft", scheme
	}
	scheme = strings.ToLower(scheme)
	if len(text) > urlLengthMax {
		return nil, errors.New("it is too long; use " + urlForm)
	}
	if scheme != "atomicraft" && scheme != "atomicrafts" {
		return nil, errors.New("it has the wrong scheme; use " + urlForm)
	}
	a := new(access)
	if at := strings.LastIndex(rest, "@"); at >= 0 {
		user, password, _ := strings.Cut(rest[:at], ":")
		if password == "" {
			return nil, errors.New("it has a user but no password; use " + urlForm)
		}
		login, err := url.PathUnescape(cmp.Or(user, "default") + ":" + password)
		if err != nil || strings.ContainsAny(rest[:at], "/?#") {
			return nil, errors.New(`it has "/", "?", "#" or a lone "%" before an "@"; percent-encode the password`)
		}
		a.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(login))
		rest = rest[at+1:]
	}
	hosts, query, hasQuery := strings.Cut(rest, "?")
	for host := range strings.SplitSeq(strings.TrimSuffix(hosts, "/"), ",") {
		match := addressPattern.FindStringSubmatch(strings.TrimSpace(host))
		if match == nil || !isPort(match[2]) || slices.Contains(a.addresses, match[1]) {
			return nil, errors.New("the hosts are not valid; give each host once, with its port and " +
				"without a database, and put an IPv6 address in brackets: " + urlForm)
		}
		a.addresses = append(a.addresses, match[1])
	}
	if scheme == "atomicrafts" {
		a.tls = &tls.Config{MinVersion: tls.VersionTLS12}
	} else if hasQuery {
		return nil, errors.New("only atomicrafts:// takes parameters; remove them")
	}
	if strings.Contains(query, "?") {
		return nil, errors.New(`it has a second "?"; join its parameters with "&"`)
	}
	parameters := map[string]*string{"ca": &a.caFile, "serverNames": &a.serverNames}
	for parameter := range strings.FieldsFuncSeq(query, func(r rune) bool { return r == '&' }) {
		name, encoded, _ := strings.Cut(parameter, "=")
		if name == "ca-data" && encoded != "" {
			var err error
			if a.caData, err = certificatesOf(encoded); err != nil {
				return nil, err
			}
			continue
		}
		value, err := url.PathUnescape(encoded)
		if err != nil || value == "" || parameters[name] == nil {
			return nil, errors.New("a parameter is unknown or empty; use ca=FILE, ca-data=CERTIFICATES or serverNames=NAMES")
		}
		*parameters[name] = value
	}
	return a, nil
}

// certificatesOf decodes the parameter ca-data. As in a CA file, it skips a whole certificate that Go
// does not support, such as one with a negative serial number, unless there is no other.
func certificatesOf(data string) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	var unsupported error
	for encoded := range strings.SplitSeq(data, ".") {
		der, _ := base64.RawURLEncoding.DecodeString(encoded)
		rest, err := asn1.Unmarshal(der, new([]asn1.RawValue))
		if err != nil || len(rest) > 0 || base64.RawURLEncoding.EncodeToString(der) != encoded {
			return nil, errors.New("its parameter ca-data is cut off or damaged; copy the whole URL again")
		}
		if certificate, err := x509.ParseCertificate(der); err != nil {
			unsupported = err
		} else {
			pool.AddCert(certificate)
		}
	}
	if pool.Equal(x509.NewCertPool()) {
		return nil, fmt.Errorf("its parameter ca-data has no certificate that Go supports (%w); copy the URL again, or replace the CA", unsupported)
	}
	return pool, nil
}

// addEnvironment sets the defaults of the parameters of the URL text. The CA file also selects TLS,
// but not for other servers that the program has chosen.
func (a *access) addEnvironment(text string) {
	caFile := os.Getenv("ATOMIC_TLS_CA_FILE")
	if a.tls == nil && caFile != "" && text == os.Getenv("ATOMIC_URL") {
		a.tls = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	if a.tls != nil && a.tls.RootCAs == nil {
		a.caFile = cmp.Or(a.caFile, caFile)
	}
	if a.tls != nil && a.tls.ServerName == "" {
		a.serverNames = cmp.Or(a.serverNames, os.Getenv("ATOMIC_TLS_SERVER_NAMES"))
	}
}

func isPort(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0
}

// tlsConfig reads the CA file again for each connection, so that a new CA needs no restart.
func (a *access) tlsConfig(address string) (*tls.Config, error) {
	config := a.tls.Clone()
	config.RootCAs = cmp.Or(config.RootCAs, a.caData)
	if a.caFile != "" {
		text, err := os.ReadFile(a.caFile)
		// A byte-order mark would hide the certificate that follows it.
		text = bytes.ReplaceAll(text, []byte("\uFEFF"), nil)
		config.RootCAs = x509.NewCertPool()
		if err != nil || !config.RootCAs.AppendCertsFromPEM(text) {
			cause := cmp.Or(errors.Unwrap(err), errors.New("it has no certificate"))
			return nil, fmt.Errorf("the CA file of the URL or of ATOMIC_TLS_CA_FILE is not usable: %w; give the path of a PEM file", cause)
		}
	}
	if a.serverNames != "" && config.RootCAs != nil {
		// A clone shares this slice with the application's configuration.
		config.NextProtos = slices.Concat(config.NextProtos, []string{membersProtocol})
	}
	named := slices.IndexFunc(a.addresses, hasHostName)
	if a.serverNames != "" {
		replaceNameCheck(config, func(leaf *x509.Certificate) error { return verifyNames(leaf, a.serverNames) })
	} else if named >= 0 && !hasHostName(address) && config.ServerName == "" && !config.InsecureSkipVerify {
		// A public certificate has no IP addresses. As in the JavaScript client, the URL's first host
		// name stands for them, and the certificate may have either.
		config.ServerName = hostOf(a.addresses[named])
		replaceNameCheck(config, func(leaf *x509.Certificate) error {
			if leaf.VerifyHostname(config.ServerName) == nil {
				return nil
			}
			return leaf.VerifyHostname(hostOf(address))
		})
	}
	return config, nil
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}

func hasHostName(address string) bool { return net.ParseIP(hostOf(address)) == nil }

// replaceNameCheck is needed because the standard check accepts only one name. The chain is still verified.
func replaceNameCheck(config *tls.Config, check func(leaf *x509.Certificate) error) {
	config.InsecureSkipVerify = true
	own := config.VerifyConnection
	config.VerifyConnection = func(state tls.ConnectionState) error {
		leaf, intermediates := state.PeerCertificates[0], x509.NewCertPool()
		for _, certificate := range state.PeerCertificates[1:] {
			intermediates.AddCert(certificate)
		}
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: config.RootCAs, Intermediates: intermediates}); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		if err := check(leaf); err != nil || own == nil {
			return err
		}
		return own(state)
	}
}

// verifyNames checks serverNames. A "*" in a name matches any text without ".", "/" and ":".
func verifyNames(leaf *x509.Certificate, accepted string) error {
	names := slices.Clone(leaf.DNSNames)
	for _, address := range leaf.IPAddresses {
		names = append(names, address.String())
	}
	for _, uri := range leaf.URIs {
		names = append(names, uri.String())
	}
	for name := range strings.SplitSeq(accepted, ",") {
		pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(name)), `\*`, `[^./:]+`)
		if rule, err := regexp.Compile("(?i)^" + pattern + "$"); err == nil && slices.ContainsFunc(names, rule.MatchString) {
			return nil
		}
	}
	return wrongNamesError(names)
}

// wrongNamesError has the names of a certificate, none of which is in serverNames.
type wrongNamesError []string

func (names wrongNamesError) Error() string {
	return fmt.Sprintf("the server's certificate is for %v; add one of these to serverNames", []string(names))
}
