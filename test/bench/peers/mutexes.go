package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

const pollInterval = 100 * time.Millisecond

// A mutex is one caller's access to an exclusive lock.
type mutex interface {
	Lock(ctx context.Context) error
	Unlock(ctx context.Context) error
}

// Each opens a connection, which closes when the context ends.
var mutexKinds = map[string]func(ctx context.Context, address, name string) (mutex, error){
	"queued": connectQueuedMutex,
	"polled": connectPolledMutex,
	"etcd":   connectEtcdMutex,
}

func connectEtcdMutex(ctx context.Context, address, name string) (mutex, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, Context: ctx})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = c.Close() })
	session, err := concurrency.NewSession(c)
	if err != nil {
		return nil, err
	}
	return concurrency.NewMutex(session, name), nil
}

func dialResp(ctx context.Context, address string) (respConnection, error) {
	socket, err := net.Dial("tcp", address)
	if err != nil {
		return respConnection{}, err
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	return respConnection{socket, bufio.NewReader(socket)}, nil
}

// A queuedMutex waits with ATOMIC.LOCK.
type queuedMutex struct {
	respConnection
	name, token string
}

func connectQueuedMutex(ctx context.Context, address, name string) (mutex, error) {
	connection, err := dialResp(ctx, address)
	return &queuedMutex{respConnection: connection, name: name}, err
}

func (m *queuedMutex) Lock(context.Context) error {
	m.token = rand.Text()
	if err := m.send(encodeCommand("ATOMIC.LOCK", m.name, m.token, "30000", "WAIT", "60000")); err != nil {
		return err
	}
	return m.readPositive(":")
}

func (m *queuedMutex) Unlock(context.Context) error {
	if err := m.send(encodeCommand("ATOMIC.UNLOCK", m.token)); err != nil {
		return err
	}
	return m.readExactly(":1\r\n")
}

// A polledMutex repeats SET NX and releases with a script, as a typical library does.
type polledMutex struct {
	respConnection
	name, token, digest string
}

func connectPolledMutex(ctx context.Context, address, name string) (mutex, error) {
	connection, err := dialResp(ctx, address)
	if err != nil {
		return nil, err
	}
	digest, err := loadScript([]respConnection{connection}, releaseScript)
	return &polledMutex{respConnection: connection, name: name, digest: digest}, err
}

func (m *polledMutex) Lock(context.Context) error {
	m.token = rand.Text()
	for {
		if err := m.send(encodeCommand("SET", m.name, m.token, "NX", "PX", "30000")); err != nil {
			return err
		}
		reply, err := m.replies.ReadString('\n')
		if err != nil || reply == "+OK\r\n" {
			return err
		}
		if reply != "$-1\r\n" {
			return fmt.Errorf("unexpected reply to SET NX: %q", reply)
		}
		time.Sleep(pollInterval)
	}
}

func (m *polledMutex) Unlock(context.Context) error {
	if err := m.send(encodeCommand("EVALSHA", m.digest, "1", m.name, m.token)); err != nil {
		return err
	}
	return m.readExactly(":1\r\n")
}
