package atomicraft

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// See client/routing/tls-faults.ts for the reasons.
const (
	faultsInARow  = 16
	faultIsRecent = 3 * time.Second
	checkPause    = time.Second
)

// tlsFaults finds out whether TLS is why a client reaches no server.
type tlsFaults struct {
	access *access

	mutex       sync.Mutex
	addresses   map[string]tlsCheck
	inARow      int
	respondedAt time.Time
}

// A tlsCheck is the latest check of an address.
type tlsCheck struct {
	fault      error
	at, nextAt time.Time
}

func (c tlsCheck) hasRecentFault() bool { return c.fault != nil && time.Since(c.at) < faultIsRecent }

func newTLSFaults(a *access) *tlsFaults {
	return &tlsFaults{access: a, addresses: map[string]tlsCheck{}}
}

func (f *tlsFaults) recordResponse() {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	f.respondedAt = time.Now()
}

// check examines an address whose connection has failed, unless it is too early.
func (f *tlsFaults) check(ctx context.Context, address string) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	last := f.addresses[address]
	if time.Now().Before(last.nextAt) {
		return
	}
	last.nextAt = time.Now().Add(silenceMax)
	f.addresses[address] = last
	f.mutex.Unlock()
	fault := f.access.tlsFault(ctx, address)
	f.mutex.Lock()
	if _, count := f.recent(); count == 0 {
		f.inARow = 0
	}
	next := tlsCheck{fault: fault, at: time.Now()}
	if fault != nil {
		f.inARow++
	}
	if fault == nil || f.inARow >= faultsInARow || !f.respondedAt.IsZero() {
		next.nextAt = next.at.Add(checkPause)
	}
	f.addresses[address] = next
}

// failure returns a recent fault, unless a server has responded recently too. It is hopeless if none
// ever has, and TLS keeps failing at every address.
func (f *tlsFaults) failure() (failure *Error, isHopeless bool) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	address, count := f.recent()
	if count == 0 || time.Since(f.respondedAt) < faultIsRecent {
		return nil, false
	}
	isHopeless = f.respondedAt.IsZero() && f.inARow >= faultsInARow && count == len(f.access.addresses)
	return errorf(ErrTLSFailed, "%s: %v", address, f.addresses[address].fault), isHopeless
}

// recent returns the number of addresses with a recent fault, and one of them.
func (f *tlsFaults) recent() (address string, count int) {
	for _, one := range f.access.addresses {
		if f.addresses[one].hasRecentFault() {
			address, count = one, count+1
		}
	}
	return address, count
}

// tlsFault makes a handshake, because gRPC reports its own failures only as text. It returns the
// cause and the remedy, or nil if TLS is not at fault.
func (a *access) tlsFault(ctx context.Context, address string) error {
	// Without TLS, the question is only whether the server has it. No data is sent.
	config := &tls.Config{InsecureSkipVerify: true}
	if a.tls != nil {
		var err error
		if config, err = a.tlsConfig(address); err != nil {
			return nil
		}
	}
	config.NextProtos = append(slices.Clip(config.NextProtos), "h2")
	ctx, cancel := context.WithTimeout(ctx, silenceMax)
	defer cancel()
	connection, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = connection.Close()
	}
	if a.tls != nil {
		return explainedTLSError(err)
	}
	if err == nil {
		return errors.New("the server requires TLS; use a URL with atomicrafts:// and the cluster's CA")
	}
	return nil
}

func explainedTLSError(err error) error {
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return errors.New("the server does not use TLS; check the port, or turn TLS on or off on both sides")
	}
	if _, ok := errors.AsType[wrongNamesError](err); ok {
		return err
	}
	if cause, ok := errors.AsType[x509.HostnameError](err); ok {
		return fmt.Errorf("%w; connect to a name that it has, or give one as serverNames", cause)
	}
	if cause, ok := errors.AsType[x509.CertificateInvalidError](err); ok && cause.Reason == x509.Expired {
		return fmt.Errorf("%w; renew the certificate or its CA, or correct the clock", cause)
	}
	if cause, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("the server's certificate is not trusted (%w); use the cluster's current URL "+
			"with ca-data, or name a file with its CA in ATOMIC_TLS_CA_FILE", cause.Err)
	}
	return nil
}
