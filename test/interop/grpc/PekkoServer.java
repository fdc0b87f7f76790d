import com.typesafe.config.ConfigFactory;
import io.grpc.Status;
import org.apache.pekko.actor.ActorSystem;
import org.apache.pekko.grpc.GrpcProtocol.GrpcProtocolWriter;
import org.apache.pekko.grpc.GrpcServiceException;
import org.apache.pekko.grpc.ProtobufSerializer;
import org.apache.pekko.grpc.javadsl.GrpcExceptionHandler;
import org.apache.pekko.grpc.javadsl.GrpcMarshalling;
import org.apache.pekko.http.javadsl.Http;
import org.apache.pekko.http.javadsl.model.HttpRequest;
import org.apache.pekko.http.javadsl.model.HttpResponse;
import org.apache.pekko.stream.Materializer;
import org.apache.pekko.stream.javadsl.Source;
import org.apache.pekko.util.ByteString;

/** A Pekko gRPC server on loopback. Its messages are plain text, so it needs no generated code. The argument is its port. */
public class PekkoServer {
  static final ActorSystem SYSTEM = ActorSystem.create("shop", ConfigFactory.parseString("pekko.http.server.enable-http2 = on"));

  static final ProtobufSerializer<String> TEXT = new ProtobufSerializer<String>() {
    public ByteString serialize(String text) {
      return ByteString.fromString(text);
    }

    public String deserialize(ByteString bytes) {
      return bytes.utf8String();
    }
  };

  public static void main(String[] args) {
    Http.get(SYSTEM)
        .newServerAt("127.0.0.1", Integer.parseInt(args[0]))
        .bind((HttpRequest request) -> GrpcMarshalling.<HttpResponse>negotiated(request, (reader, writer) ->
            GrpcMarshalling.unmarshal(request.entity(), TEXT, Materializer.matFromSystem(SYSTEM), reader)
                .thenApply(message -> respond(request, message, writer))).get())
        .thenRun(() -> System.out.println("listening"));
  }

  static HttpResponse respond(HttpRequest request, String message, GrpcProtocolWriter writer) {
    switch (request.getUri().path()) {
      case "/test.Shop/Order":
        String reply = message + " at " + request.getUri().host().address();
        return GrpcMarshalling.marshal(reply, TEXT, writer, SYSTEM, GrpcExceptionHandler.defaultMapper());
      case "/test.Shop/Watch":
        var updates = Source.single(message).concat(Source.<String>never()).watchTermination((unused, end) -> {
          end.whenComplete((done, error) -> System.out.println("cancelled"));
          return unused;
        });
        return GrpcMarshalling.marshalStream(updates, TEXT, writer, SYSTEM, GrpcExceptionHandler.defaultMapper());
      default:
        return GrpcExceptionHandler.standard(new GrpcServiceException(Status.NOT_FOUND.withDescription("sold out")), writer, SYSTEM);
    }
  }
}
