package etcd

import (
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/ha/doozerd/internal/wire/recipepb"
)

// This file offers the lock and election services by gRPC and as JSON. For the other services, etcd's API module does.

const (
	lockService     = "v3lockpb.Lock"
	electionService = "v3electionpb.Election"
)

type recipeService struct {
	name, path string
	calls      []recipeCall
}

type recipeCall struct {
	grpc.StreamDesc
	request, answer proto.Message // only their types matter
}

var recipeServices = []recipeService{
	{lockService, "/v3/lock/", []recipeCall{unaryCall("Lock", (*service).lock), unaryCall("Unlock", (*service).unlock)}},
	{electionService, "/v3/election/", []recipeCall{
		unaryCall("Campaign", (*service).campaign), unaryCall("Proclaim", (*service).proclaim),
		unaryCall("Leader", (*service).leader), unaryCall("Resign", (*service).resign),
		{grpc.StreamDesc{StreamName: "Observe", ServerStreams: true, Handler: handleObserve}, new(recipepb.QueueRequest), new(recipepb.Leading)},
	}},
}

func unaryCall[R, A proto.Message](name string, serve func(*service, context.Context, R) (A, error)) recipeCall {
	c := recipeCall{StreamDesc: grpc.StreamDesc{StreamName: name}, request: *new(R), answer: *new(A)}
	c.Handler = func(s any, stream grpc.ServerStream) error {
		request := newLike(c.request).(R)
		if err := stream.RecvMsg(request); err != nil {
			return err
		}
		answer, err := serve(s.(*service), stream.Context(), request)
		if err != nil {
			return err
		}
		return stream.SendMsg(answer)
	}
	return c
}

func handleObserve(s any, stream grpc.ServerStream) error {
	r := new(recipepb.QueueRequest)
	if err := stream.RecvMsg(r); err != nil {
		return err
	}
	return s.(*service).observe(stream.Context(), r, stream.SendMsg)
}

func newLike(m proto.Message) proto.Message { return m.ProtoReflect().New().Interface() }

func (s recipeService) describe() *grpc.ServiceDesc {
	d := &grpc.ServiceDesc{ServiceName: s.name, HandlerType: (*any)(nil)}
	for _, c := range s.calls {
		d.Streams = append(d.Streams, c.StreamDesc)
	}
	return d
}

// registerRecipeHandlers makes mux forward the JSON requests of both services to conn.
func registerRecipeHandlers(mux *runtime.ServeMux, conn *directConn) error {
	for _, s := range recipeServices {
		for _, c := range s.calls {
			handle := func(w http.ResponseWriter, r *http.Request, _ map[string]string) {
				r = r.WithContext(runtime.NewServerMetadataContext(r.Context(), runtime.ServerMetadata{}))
				if err := c.forward(mux, conn, "/"+s.name+"/"+c.StreamName, w, r); err != nil {
					_, out := runtime.MarshalerForRequest(mux, r)
					runtime.HTTPError(r.Context(), mux, out, w, r, err)
				}
			}
			if err := mux.HandlePath(http.MethodPost, s.path+strings.ToLower(c.StreamName), handle); err != nil {
				return err
			}
		}
	}
	return nil
}

// forward serves one JSON request. If it returns an error, it has written nothing.
func (c recipeCall) forward(mux *runtime.ServeMux, conn *directConn, method string, w http.ResponseWriter, r *http.Request) error {
	in, out := runtime.MarshalerForRequest(mux, r)
	ctx, err := runtime.AnnotateContext(r.Context(), mux, r, method)
	if err != nil {
		return err
	}
	request := newLike(c.request)
	body, err := io.ReadAll(r.Body) // only after the end of the body does net/http notice that the client has left
	if err == nil {
		err = in.Unmarshal(body, request)
	}
	if err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	stream, err := conn.NewStream(ctx, &c.StreamDesc, method)
	if err != nil {
		return err
	}
	if err := stream.SendMsg(request); err != nil {
		return err
	}
	receive := func() (proto.Message, error) {
		answer := newLike(c.answer)
		return answer, stream.RecvMsg(answer)
	}
	if c.ServerStreams {
		runtime.ForwardResponseStream(ctx, mux, out, w, r, receive)
		return nil
	}
	answer, err := receive()
	if err == nil {
		runtime.ForwardResponseMessage(ctx, mux, out, w, r, answer)
	}
	return err
}
