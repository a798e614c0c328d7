package main

import (
	"context"
	"net"

	"example.com/compatibility/must"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	pb "google.golang.org/grpc/health/grpc_health_v1"
)

func main() {
	server, statuses := grpc.NewServer(), health.NewServer()
	statuses.SetServingStatus("hello", pb.HealthCheckResponse_SERVING)
	pb.RegisterHealthServer(server, statuses)
	go server.Serve(must.Get(net.Listen("tcp", ":3000")))

	ctx, request := context.Background(), &pb.HealthCheckRequest{Service: "hello"}
	client := pb.NewHealthClient(must.Get(grpc.NewClient("app:3000", grpc.WithTransportCredentials(insecure.NewCredentials()))))
	if must.Get(client.Check(ctx, request)).Status == must.Get(must.Get(client.Watch(ctx, request)).Recv()).Status {
		must.Report(request.Service)
	}
}
