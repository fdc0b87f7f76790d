/**
 * Extensions of the Mesos HTTP API between the SDK and a mesarch master. A client that does not use them gets plain Mesos
 * behaviour, and a master that does not send them is assumed to be Mesos.
 */

/** Request header: a base64 NumberedCall, whose call is the request body. */
export const CALL_HEADER = "mesarch-call";
/** Response header, sent if the request had `CALL_HEADER`: a base64 Reply without its message. */
export const REPLY_HEADER = "mesarch-reply";
/** Streams one protobuf record for each LeaderView, indefinitely. The addresses are those of the HTTP APIs. */
export const LEADER_PATH = "/mesarch/v1/leader";
/** Request header for `LEADER_PATH`: a base64 WatchRequest. */
export const WATCH_HEADER = "mesarch-watch";
/** The start of the response to a plaintext request on a TLS-only port. */
export const HTTPS_ONLY = "This port takes HTTPS only";
/** The status of an ACCEPT whose subscription ended between its steps. Some of its tasks may be launched, so the client repeats it (10.3). */
export const PARTLY_APPLIED = 409;
