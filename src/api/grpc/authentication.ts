/** Authenticates each gRPC call before its handler runs. */
import {
  type Metadata,
  ResponderBuilder,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  ServerInterceptingCall,
  ServerListenerBuilder,
  status,
  type StatusObject,
} from "@grpc/grpc-js";
import { accessWatch, forRequest } from "../access-watch.ts";
import { assert } from "../../util/base/assert.ts";
import { errorTable, MesarchError } from "../../util/base/errors.ts";
import { AUTHENTICATION_REQUIRED } from "../../core/model/access/authentication-required.ts";
import { type Audit, type EdgeCaller, STRANGER } from "../../core/model/access/caller.ts";
import type { Handshake, PeerCertificate, PresentedCredentials, ReportingCaller, ServerSecurity } from "../../core/interfaces/server-security.ts";
import type { AccessError } from "../../core/model/access/access.ts";
import { handshakeOf } from "../transport/handshake.ts";
import type { SecurePort } from "../transport/secure-port.ts";
import { http2StreamOf } from "../../wire/grpc-internals.ts";
import { endWithError, type EndingStream } from "./end-stream.ts";
import { toStatus } from "./status.ts";
import { withAddress } from "../../core/model/bounds/consumer.ts";
import { withActor } from "../with-actor.ts";

/** Keyed by metadata, the only object that the interceptor and the handler of a call share. */
const callers = new WeakMap<Metadata, EdgeCaller>();

type WithMetadata = { readonly metadata: Metadata };

/** Returns the caller that `authenticationInterceptor` identified. Throws `unauthenticated` if required credentials are missing. */
export function requireCaller(call: WithMetadata): ReportingCaller {
  const caller = callerOrUnauthenticated(call);
  if (caller.kind === "anybody")
    throw new MesarchError("unauthenticated", AUTHENTICATION_REQUIRED.message, { remedy: AUTHENTICATION_REQUIRED.remedy });
  return caller;
}

/** Like `requireCaller`, for calls that unauthenticated callers may be allowed to make. */
export function callerOrUnauthenticated({ metadata }: WithMetadata): EdgeCaller {
  const caller = callers.get(metadata);
  assert(caller !== undefined, "the call has not been authenticated");
  return caller;
}

type OpenStream = WithMetadata & EndingStream & { once(event: "cancelled", listener: () => void): unknown; getPath(): string };

/** Ends the stream with the reason once its caller has lost access (1.7). */
export function endOnLostAccess(stream: OpenStream): void {
  const stop = accessWatch.watch(callerOrUnauthenticated(stream).recheck!, (error) => endForLostAccess(stream, error));
  for (const event of ["close", "cancelled"] as const) stream.once(event as "close", stop);
}

/** For each message of a stream that carries calls: returns false, and ends the stream, if its caller has lost access. */
export function stillHasAccess(stream: OpenStream): boolean {
  const error = callerOrUnauthenticated(stream).recheck!();
  if (error !== undefined) endForLostAccess(stream, error);
  return error === undefined;
}

const ended = new WeakSet<OpenStream>();

function endForLostAccess(stream: OpenStream, { code, message }: AccessError): void {
  if (ended.has(stream)) return;
  ended.add(stream);
  const { audit, credential } = callerOrUnauthenticated(stream);
  audit?.(stream.getPath(), undefined, errorTable[code].http, message);
  endWithError(stream, new MesarchError(code, message));
  if (credential?.type === "certificate" && code !== "refused") retireConnection(stream);
}

/** Sends GOAWAY: open calls finish, and the client's next call uses a new connection, with its current certificate. */
function retireConnection(stream: object): void {
  const session = http2StreamOf(stream)?.session;
  // The status of the call goes out first.
  setImmediate(() => session?.close());
}

/** Node parses the certificate each time that it is read, which takes longer than most calls. HTTP/2 forbids renegotiation. */
const certificates = new WeakMap<Handshake, PeerCertificate>();

function certificateOf(call: ServerInterceptingCallInterface): Pick<PresentedCredentials, "certificate" | "handshake"> {
  const handshake = handshakeOf(http2StreamOf({ call })?.session?.socket);
  const certificate = (handshake && certificates.get(handshake)) ?? call.getAuthContext().sslPeerCertificate;
  if (certificate === undefined || handshake === undefined) return { certificate };
  certificates.set(handshake, certificate);
  return { certificate, handshake };
}

/** `port` returns the TLS port that accepted the connection, or undefined if the server does not use TLS. */
export const authenticationInterceptor =
  (
    { callerOf: find, audit, reportChange }: Pick<ServerSecurity, "callerOf" | "audit" | "reportChange">,
    port: () => SecurePort | undefined,
  ): ServerInterceptor =>
  ({ path }, call) => {
    let isCancelled = false;
    /** Audits a denial, unless the handler has already written an audit entry for the call. */
    let fallbackAudit = audit?.(STRANGER, call.getPeer());
    const auditDenial = ({ code, details }: Pick<Partial<StatusObject>, "code" | "details">): void => {
      const isUnauthenticated = code === status.UNAUTHENTICATED;
      if (isUnauthenticated || code === status.PERMISSION_DENIED) fallbackAudit?.(path, undefined, isUnauthenticated ? 401 : 403, details);
    };
    const refuse = (error: unknown): void => {
      if (isCancelled) return;
      const callStatus = toStatus(error);
      auditDenial(callStatus);
      call.sendStatus(callStatus as StatusObject);
    };
    const listener = new ServerListenerBuilder()
      .withOnReceiveMetadata((metadata, next) => {
        const admit = (identified: EdgeCaller): void => {
          const caller = withActor(withAddress(identified, call.getPeer()), call.getPeer(), reportChange);
          if (caller.kind !== "anybody") port()?.identified(call.getPeer());
          const callerAudit = (fallbackAudit = audit?.(caller, call.getPeer()));
          const auditFromHandler: Audit = (...args) => {
            fallbackAudit = undefined;
            callerAudit!(...args);
          };
          callers.set(metadata, forRequest(callerAudit === undefined ? caller : { ...caller, audit: auditFromHandler }));
          if (!isCancelled) next(metadata);
        };
        const [authorization] = metadata.get("authorization").map(String);
        const { certificate, handshake } = certificateOf(call);
        const refusal = port()?.refusal(call.getPeer());
        if (refusal !== undefined) return refuse(new MesarchError("unauthenticated", refusal));
        try {
          const found = find({ certificate, handshake, distrust: port()?.distrust(call.getPeer()), authorization, peer: call.getPeer() });
          if (found instanceof Promise) void found.then(admit, refuse);
          else admit(found);
        } catch (error) {
          if (certificate !== undefined && authorization === undefined) retireConnection({ call });
          refuse(error);
        }
      })
      .withOnCancel(() => void (isCancelled = true))
      .build();
    const responder = new ResponderBuilder()
      .withStart((next) => next(listener))
      .withSendStatus((callStatus, next) => {
        auditDenial(callStatus);
        next(callStatus);
      });
    return new ServerInterceptingCall(call, responder.build());
  };
