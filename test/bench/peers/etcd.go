package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
)

type etcdClient struct{ client *clientv3.Client }

func connectEtcd(addresses string) (client, error) {
	c, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(addresses, ",")})
	if err != nil {
		return nil, err
	}
	return etcdClient{c}, nil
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
	found := response.Responses[0].GetResponseRange().Kvs
	if len(found) == 0 {
		return 0, nil
	}
	return strconv.ParseInt(string(found[0].Value), 10, 64)
}

func (c etcdClient) get(ctx context.Context, key int64) error {
	// Linearizable by default.
	_, err := c.client.Get(ctx, strconv.FormatInt(key, 10))
	return err
}

func (c etcdClient) close() error {
	if err := c.client.Close(); err != nil {
		return fmt.Errorf("closing the etcd client: %w", err)
	}
	return nil
}
