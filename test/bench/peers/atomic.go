package main

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"atomicraft.dev/test/bench/peers/example"
)

// atomicClient uses the generated unary client of braft's AtomicService.
type atomicClient struct {
	connection *grpc.ClientConn
	service    example.AtomicServiceClient
}

var errRedirected = errors.New("this server is not the leader")

func connectAtomic(address string) (client, error) {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	return atomicClient{connection, example.NewAtomicServiceClient(connection)}, nil
}

func (c atomicClient) compareExchange(ctx context.Context, key, expected, next int64) (int64, error) {
	request := &example.CompareExchangeRequest{Id: &key, ExpectedValue: &expected, NewValue: &next}
	response, err := c.service.CompareExchange(ctx, request)
	if err != nil {
		return expected, err
	}
	if response.OldValue == nil {
		return expected, errRedirected
	}
	if response.GetSuccess() {
		return next, nil
	}
	return response.GetOldValue(), nil
}

func (c atomicClient) get(ctx context.Context, key int64) error {
	response, err := c.service.Get(ctx, &example.GetRequest{Id: &key})
	if err == nil && response.OldValue == nil {
		return errRedirected
	}
	return err
}

func (c atomicClient) close() error { return c.connection.Close() }
