package main

import (
	"context"
	"crypto/tls"
	"errors"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type etcdClient struct{ client *clientv3.Client }

// The user who may do everything, so that etcd checks no permissions of keys.
const etcdUser = "root"

// serveEtcd makes a new cluster require the password, and then serves loads.
func serveEtcd(addresses string) error {
	admin, err := dialEtcd(addresses)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), hangGuard)
	defer cancel()
	_, addErr := admin.UserAdd(ctx, etcdUser, password)
	_, grantErr := admin.UserGrantRole(ctx, etcdUser, etcdUser)
	_, enableErr := admin.AuthEnable(ctx)
	if err := errors.Join(addErr, grantErr, enableErr, admin.Close()); err != nil {
		return err
	}
	return serveClient(func(address string) (client, error) {
		c, err := dialEtcd(address)
		return etcdClient{c}, err
	}, addresses)
}

func dialEtcd(addresses string) (*clientv3.Client, error) {
	endpoints := strings.Split(addresses, ",")
	return clientv3.New(clientv3.Config{Endpoints: endpoints, TLS: &tls.Config{}, Username: etcdUser, Password: password})
}

func (etcdClient) add(context.Context, int64) (int64, error) {
	return 0, errors.New("etcd has no add; use cas")
}

func (c etcdClient) compareExchange(ctx context.Context, key, expected, next int64) (int64, error) {
	name := strconv.FormatInt(key, 10)
	holds := clientv3.Compare(clientv3.Value(name), "=", strconv.FormatInt(expected, 10))
	if expected == 0 {
		holds = clientv3.Compare(clientv3.CreateRevision(name), "=", 0)
	}
	response, err := c.client.Txn(ctx).
		If(holds).
		Then(clientv3.OpPut(name, strconv.FormatInt(next, 10))).
		Else(clientv3.OpGet(name)).
		Commit()
	if err != nil {
		return expected, err
	}
	if response.Succeeded {
		return next, nil
	}
	return valueOf((*clientv3.GetResponse)(response.Responses[0].GetResponseRange()))
}

func (c etcdClient) get(ctx context.Context, key int64) (int64, error) {
	// Linearizable by default.
	response, err := c.client.Get(ctx, strconv.FormatInt(key, 10))
	if err != nil {
		return 0, err
	}
	return valueOf(response)
}

// valueOf returns 0 for an absent key.
func valueOf(response *clientv3.GetResponse) (int64, error) {
	if len(response.Kvs) == 0 {
		return 0, nil
	}
	return strconv.ParseInt(string(response.Kvs[0].Value), 10, 64)
}
