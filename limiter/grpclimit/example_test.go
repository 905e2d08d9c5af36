package grpclimit_test

import (
	"context"
	"fmt"
	"log"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/cellserver/cellserver/limiter"
	"github.com/cellserver/cellserver/limiter/grpclimit"
)

func Example() {
	l, err := limiter.New(limiter.Config{}) // set URL to share limits between instances
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	limit, err := grpclimit.New(l, grpclimit.Config{
		Limits: []limiter.Limit{{Name: "api", Count: 2, Period: time.Hour}},
		Key:    grpclimit.Metadata("x-api-key", nil),
	})
	if err != nil {
		log.Fatal(err)
	}
	server := grpc.NewServer(
		grpc.ChainUnaryInterceptor(limit.Unary),
		grpc.ChainStreamInterceptor(limit.Stream),
	)
	healthpb.RegisterHealthServer(server, health.NewServer())
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	go server.Serve(listener)
	defer server.Stop()

	conn, err := grpc.NewClient(listener.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	defer conn.Close()
	for range 3 {
		_, err := healthpb.NewHealthClient(conn).Check(context.Background(), &healthpb.HealthCheckRequest{})
		fmt.Println(status.Code(err))
	}
	// Output:
	// OK
	// OK
	// ResourceExhausted
}

// Health checks are exempt. The server chooses the handler by the same name, so the exemption reaches
// no other, provided that the health service is registered.
func ExampleConfig_healthChecks() {
	l, err := limiter.New(limiter.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer l.Close()
	limit, err := grpclimit.New(l, grpclimit.Config{
		LimitsFunc: func(_ context.Context, method string, _ any) []limiter.Limit {
			if method == healthpb.Health_Check_FullMethodName {
				return nil
			}
			return []limiter.Limit{{Name: "api", Count: 1, Period: time.Hour}}
		},
	})
	if err != nil {
		log.Fatal(err)
	}

	handler := func(context.Context, any) (any, error) { return nil, nil }
	for _, method := range []string{"/shop.Orders/Get", "/shop.Orders/Get", "/grpc.health.v1.Health/Check"} {
		_, err := limit.Unary(context.Background(), nil, &grpc.UnaryServerInfo{FullMethod: method}, handler)
		fmt.Println(method, status.Code(err))
	}
	// Output:
	// /shop.Orders/Get OK
	// /shop.Orders/Get ResourceExhausted
	// /grpc.health.v1.Health/Check OK
}
