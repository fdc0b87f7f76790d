/** Finds out who makes a call before anything of it is handled. */
import {
  type Metadata,
  ResponderBuilder,
  type ServerInterceptor,
  ServerInterceptingCall,
  ServerListenerBuilder,
  status,
  type StatusObject,
} from "@grpc/grpc-js";
import { accessWatch, forRequest } from "../api/access-watch.ts";
import { assert } from "../base/assert.ts";
import { errorTable, MesarchError } from "../base/errors.ts";
import { NAMELESS } from "../model/nameless.ts";
import { type Audit, type EdgeCaller, STRANGER } from "../model/caller.ts";
import type { DoorSecurity } from "../ports/door-security.ts";
import type { AccessError } from "../model/access.ts";
import { handshakeOf } from "../wire/handshake.ts";
import type { SecurePort } from "../wire/secure-port.ts";
import { endWithError, type EndingStream, http2StreamOf } from "./end-stream.ts";
import { toStatus } from "./status.ts";
import { withAddress } from "../model/consumer.ts";

/** What the interceptor and the handler of a call have in common is its metadata. */
const callers = new WeakMap<Metadata, EdgeCaller>();

type Asked = { readonly metadata: Metadata };

/** Of a call that a server with `authenticating` took. Throws `unauthenticated` where who calls should have said who it is. */
export function callerOf(call: Asked): EdgeCaller {
  const caller = anybodyOf(call);
  if (caller.kind === "anybody") throw new MesarchError("unauthenticated", NAMELESS.message, { remedy: NAMELESS.remedy });
  return caller;
}

/** The same for what strangers may be allowed. */
export function anybodyOf({ metadata }: Asked): EdgeCaller {
  const caller = callers.get(metadata);
  assert(caller !== undefined, "nobody asked who makes a call");
  return caller;
}

type OpenStream = Asked & EndingStream & { once(event: "cancelled", listener: () => void): unknown; getPath(): string };

/** Ends the stream with the reason once its caller has lost access (1.7). */
export function endOnLostAccess(stream: OpenStream): void {
  const stop = accessWatch.watch(anybodyOf(stream).recheck!, (error) => endForLostAccess(stream, error));
  for (const event of ["close", "cancelled"] as const) stream.once(event as "close", stop);
}

/** For each message of a stream that carries calls: returns false, and ends the stream, if its caller has lost access. */
export function stillHasAccess(stream: OpenStream): boolean {
  const error = anybodyOf(stream).recheck!();
  if (error !== undefined) endForLostAccess(stream, error);
  return error === undefined;
}

const ended = new WeakSet<OpenStream>();

function endForLostAccess(stream: OpenStream, { code, message }: AccessError): void {
  if (ended.has(stream)) return;
  ended.add(stream);
  const { audit, credential } = anybodyOf(stream);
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

/** `port`: through which its connection came, if that takes TLS. */
export const authenticating =
  ({ callerOf: find, audit }: Pick<DoorSecurity, "callerOf" | "audit">, port: () => SecurePort | undefined): ServerInterceptor =>
  ({ path }, call) => {
    let isOver = false;
    /** For a refusal that no call has told by itself. */
    let told = audit?.(STRANGER, call.getPeer());
    const tellRefusal = ({ code, details }: Pick<Partial<StatusObject>, "code" | "details">): void => {
      const isNameless = code === status.UNAUTHENTICATED;
      if (isNameless || code === status.PERMISSION_DENIED) told?.(path, undefined, isNameless ? 401 : 403, details);
    };
    const refuse = (error: unknown): void => {
      if (isOver) return;
      const said = toStatus(error);
      tellRefusal(said);
      call.sendStatus(said as StatusObject);
    };
    const listener = new ServerListenerBuilder()
      .withOnReceiveMetadata((metadata, next) => {
        const admit = (identified: EdgeCaller): void => {
          const caller = withAddress(identified, call.getPeer());
          if (caller.kind !== "anybody") port()?.identified(call.getPeer());
          const own = (told = audit?.(caller, call.getPeer()));
          const tell: Audit = (...of) => {
            told = undefined;
            own!(...of);
          };
          callers.set(metadata, forRequest(own === undefined ? caller : { ...caller, audit: tell }));
          if (!isOver) next(metadata);
        };
        const [authorization] = metadata.get("authorization").map(String);
        const certificate = call.getAuthContext().sslPeerCertificate;
        const handshake = certificate && handshakeOf(http2StreamOf({ call })?.session?.socket);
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
      .withOnCancel(() => void (isOver = true))
      .build();
    const responder = new ResponderBuilder()
      .withStart((next) => next(listener))
      .withSendStatus((said, next) => {
        tellRefusal(said);
        next(said);
      });
    return new ServerInterceptingCall(call, responder.build());
  };
