/** Admits a call before any of its messages is read: the caller must be authenticated, and within its shares (13.17). */
import { ResponderBuilder, type ServerInterceptor, ServerInterceptingCall, ServerListenerBuilder, type StatusObject } from "@grpc/grpc-js";
import { MesarchError } from "../../util/base/errors.ts";
import { type Consumer, POOL_FACTOR, Shares } from "../../util/base/shares.ts";
import { consumerOf } from "../../core/model/bounds/consumer.ts";
import { limits } from "../../core/model/bounds/limits.ts";
import { pools } from "../../core/model/bounds/pools.ts";
import { callerOrUnauthenticated, requireCaller } from "./authentication.ts";
import { methodLimits } from "./limits.ts";
import { toStatus } from "./status.ts";
import { type Http2Session, type ServerHttp2Stream, transportCallOf } from "../../wire/grpc-internals.ts";

/** A client has this long to receive the status and close its half of the stream. */
const LINGER_MS = 1_000;

/** Returns the interceptor of one server. It must come after `authenticating`. */
export function admission(maxConnections: number): ServerInterceptor {
  const calls = new Shares(pools.grpcCalls, limits.streamsPerPrincipal);
  const connections = new Shares(maxConnections / POOL_FACTOR);
  const counted = new WeakSet<Http2Session>();
  const countConnection = (session: Http2Session | undefined, consumer: Consumer): void => {
    if (session === undefined || counted.has(session) || consumer.tier === "open") return;
    if (!connections.tryAcquire(consumer)) {
      session.close();
      throw shareExceeded("connections");
    }
    counted.add(session);
    session.once("close", () => connections.release(consumer));
  };
  return ({ path }, call) => {
    const { stream } = transportCallOf(call);
    stream.once("finish", () => closeAfterLinger(stream));
    const listener = new ServerListenerBuilder().withOnReceiveMetadata((metadata, next) => {
      if (stream.destroyed) return;
      try {
        const consumer = consumerOf((methodLimits(path).isPublic ? callerOrUnauthenticated : requireCaller)({ metadata }));
        countConnection(stream.session, consumer);
        if (!calls.tryAcquire(consumer)) throw shareExceeded("concurrent calls");
        stream.once("close", () => calls.release(consumer));
      } catch (error) {
        return call.sendStatus(toStatus(error) as StatusObject);
      }
      next(metadata);
    });
    return new ServerInterceptingCall(call, new ResponderBuilder().withStart((next) => next(listener.build())).build());
  };
}

/** A client that never closes its half would keep the stream of a finished call for as long as the connection lives. */
function closeAfterLinger(stream: ServerHttp2Stream): void {
  if (stream.closed || stream.readableEnded) return;
  const timer = setTimeout(() => (stream.state.localClose === 1 ? stream.close() : timer.refresh()), LINGER_MS).unref();
  stream.once("close", () => clearTimeout(timer));
}

function shareExceeded(what: string): MesarchError {
  return new MesarchError("exhausted", `this caller has used up its share of ${what}`, { remedy: "Close some, and try again." });
}
