// Package connection opens a stock gRPC connection to Atomicraft.
package connection

//go:generate cp ../../../proto/service-config.json .

import (
	"context"
	_ "embed"
	"encoding/base64"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// serviceConfig has the published timeouts and retry policy.
//
//go:embed service-config.json
var serviceConfig string

// Retries returns the options that retry temporary failures. Every write then needs a request ID.
func Retries() []grpc.DialOption {
	return []grpc.DialOption{
		grpc.WithDefaultServiceConfig(serviceConfig),
		grpc.WithUnaryInterceptor(repeatInterrupted),
	}
}

// repeatInterrupted repeats a call whose server died between the response's headers and its status,
// which gRPC does not retry. It sends the same request, and thus the same request ID.
func repeatInterrupted(ctx context.Context, method string, request, response any,
	channel *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	var err error
	// Three attempts of at most 30 s end before the servers forget the request ID.
	for range 3 {
		var headers metadata.MD
		err = invoke(ctx, method, request, response, channel, append(options, grpc.Header(&headers))...)
		if len(headers) == 0 || !slices.Contains(interruptions, status.Code(err)) {
			break
		}
	}
	return err
}

// interruptions are the codes with which gRPC and proxies report a lost server.
var interruptions = []codes.Code{codes.Unavailable, codes.Unknown, codes.Canceled, codes.Internal}

// Open connects to HOST:PORT, atomicraft://USER:PASSWORD@HOST:PORT, or, with TLS,
// atomicrafts://USER:PASSWORD@HOST:PORT?ca=FILE.
func Open(target string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	if !strings.Contains(target, "://") {
		target = "atomicraft://" + target
	}
	parsed, err := url.Parse(target)
	if err != nil || (parsed.Scheme != "atomicraft" && parsed.Scheme != "atomicrafts") {
		// The parser's error would show the password.
		return nil, errors.New("the URL is not valid; use atomicraft://USER:PASSWORD@HOST:PORT")
	}
	transport, err := transportOf(parsed)
	if err != nil {
		return nil, err
	}
	options = append(options,
		grpc.WithTransportCredentials(transport),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
	)
	if password, ok := parsed.User.Password(); ok {
		pair := []byte(parsed.User.Username() + ":" + password)
		login := authorization("Basic " + base64.StdEncoding.EncodeToString(pair))
		options = append(options, grpc.WithPerRPCCredentials(login))
	}
	return grpc.NewClient(parsed.Host, options...)
}

func transportOf(target *url.URL) (credentials.TransportCredentials, error) {
	if target.Scheme == "atomicraft" {
		return insecure.NewCredentials(), nil
	}
	if ca := target.Query().Get("ca"); ca != "" {
		return credentials.NewClientTLSFromFile(ca, "")
	}
	return credentials.NewTLS(nil), nil
}

// authorization adds its value to the metadata of every call.
type authorization string

func (value authorization) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": string(value)}, nil
}

func (authorization) RequireTransportSecurity() bool {
	return false
}
