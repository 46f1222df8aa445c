package main

import (
	"context"
	"crypto/tls"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"atomicraft.dev/client/go/atomicv1"
)

// atomicClient uses the generated client of atomic.v1.AtomicService, without request IDs.
type atomicClient struct {
	connection *grpc.ClientConn
	service    atomicv1.AtomicServiceClient
}

func connectAtomic(address string) (client, error) {
	return connectOpen(address, &tls.Config{}, openPlan{Login: "default:" + password})
}

func dialAtomic(address string, security *tls.Config, options ...grpc.DialOption) (atomicClient, error) {
	transport := insecure.NewCredentials()
	if security != nil {
		transport = credentials.NewTLS(security)
	}
	connection, err := grpc.NewClient(address, append(options, grpc.WithTransportCredentials(transport))...)
	if err != nil {
		return atomicClient{}, err
	}
	return atomicClient{connection, atomicv1.NewAtomicServiceClient(connection)}, nil
}

func (c atomicClient) add(ctx context.Context, key int64) (int64, error) {
	response, err := c.service.Add(ctx, &atomicv1.AddRequest{Id: &key})
	return response.GetValue(), err
}

func (c atomicClient) compareExchange(ctx context.Context, key, expected, next int64) (int64, error) {
	request := &atomicv1.CompareExchangeRequest{Id: &key, ExpectedValue: &expected, NewValue: &next}
	response, err := c.service.CompareExchange(ctx, request)
	if err != nil {
		return expected, err
	}
	if response.GetExchanged() {
		return next, nil
	}
	return response.GetOldValue(), nil
}

func (c atomicClient) get(ctx context.Context, key int64) (int64, error) {
	response, err := c.service.Get(ctx, &atomicv1.GetRequest{Id: &key})
	return response.GetValue(), err
}

func (c atomicClient) close() error { return c.connection.Close() }
