const OTHER_CA = /self.signed certificate|unable to (get (local )?issuer|verify the first) certificate|certificate signature failure/;

/** For a client whose masters have a certificate of a CA that it does not know. It cannot tell which of the two causes applies. */
export const OTHER_CA_CAUSE = "the cluster's CA was replaced after this identity was last renewed, or these are the masters of another cluster";
export const NEW_CERTIFICATE_REMEDY =
  "To get a new certificate on a master's host, repeat mesarch setup. On an agent's host, repeat mesarch join with a new token, and " +
  "mesarch host add-ingress if it has an ingress. Elsewhere, run mesarch login with a new token.";
export const OTHER_CA_REMEDY: string = `Check the masters' addresses. ${NEW_CERTIFICATE_REMEDY}`;

export function isOtherCaError(details: string): boolean {
  return OTHER_CA.test(details);
}

/** Errors of a TLS handshake, with their cause and remedy. The alerts come first: with them the peer rejects our certificate. */
const CERTIFICATE_ERRORS: readonly (readonly [error: RegExp, meaning: string])[] = [
  [/no identity yet/, "cannot be verified, because this process has no certificate yet (see the other warnings in its log)"],
  [/alert certificate expired/, "rejects our certificate as expired (renew it, or correct the clock of that host)"],
  [/alert (certificate required|bad certificate|unknown ca|certificate unknown)/, "requires a valid client certificate from a CA that it trusts"],
  [/certificate has expired/, "has a certificate that has expired by this host's clock (compare the clocks of both hosts, or renew the certificate)"],
  [/certificate is not yet valid/, "has a certificate that is not valid yet by this host's clock (compare the clocks of both hosts)"],
  [/but kind \w+ was expected/, "has the certificate of another kind of process (check the address and the port)"],
  [/altnames/, "has a certificate that does not name this address (use a name that the certificate lists)"],
  [OTHER_CA, "has a certificate that is not trusted here, because another CA issued it (check the address, or obtain the current CA certificate)"],
];

/** Returns a phrase to follow the peer's name, or undefined if the error is not about a certificate. */
export function certificateError(details: string): string | undefined {
  return CERTIFICATE_ERRORS.find(([error]) => error.test(details))?.[1];
}

const UNANSWERED = /no answer within|deadline.exceeded|closed before call started/i;

export function isUnansweredError(details: string): boolean {
  return UNANSWERED.test(details);
}

/** Connection errors of Node and gRPC, with their meaning. */
const CONNECTION_ERRORS: readonly (readonly [said: RegExp, meaning: string])[] = [
  ...CERTIFICATE_ERRORS,
  [UNANSWERED, "does not answer"],
  [/ECONNREFUSED/, "refuses connections"],
  [/Protocol error/, "uses another protocol (is this a gRPC port?)"],
  [/wrong version number/, "does not use TLS"],
  [/Name resolution failed|ENOTFOUND|EAI_AGAIN/, "has a host name that cannot be resolved"],
  [/certificate|altnames|issuer/i, "has a certificate that is not trusted here, or does not trust ours"],
  [/ETIMEDOUT|EHOSTUNREACH|ENETUNREACH/, "cannot be reached from here"],
  [/ECONNRESET|EPIPE|closed the connection|socket disconnected|Connection dropped|RST_STREAM/, "closes the connection"],
  [/No connection established/, "cannot be reached"],
  [/^Call cancelled$/, "has stopped"],
  [/^nothing was said$/, "has been silent for too long"],
];

/** Returns a phrase to follow the peer's name, such as "refuses connections", or undefined if the error is not a connection error. */
export function describeConnectionError(details: string): string | undefined {
  return CONNECTION_ERRORS.find(([pattern]) => pattern.test(details))?.[1];
}

/** Like `describeConnectionError`. A secured master has no certificate until it has read the cluster's CA from etcd. */
export function describeMasterError(details: string): string | undefined {
  if (details.includes("disconnected before secure TLS")) return "closes the connection before the TLS handshake (it may be waiting for etcd)";
  return describeConnectionError(details);
}

/** How gRPC begins the message of an error, such as "14 UNAVAILABLE: ". */
export const GRPC_STATUS = /^\d{1,2} [A-Z_]{2,20}: /;
/** The details that the gRPC library writes itself. All others come from the server. */
const GRPC_DETAILS =
  /^(?:No connection established|Name resolution failed|Deadline exceeded|Connection dropped|Received RST_STREAM|Call cancelled|(?:read|write) E[A-Z]{4})/;

/** Replaces the wording of the gRPC library in an error's message or details. A server's own message is kept. */
export function withoutGrpcText(message: string): string {
  const details = message.replace(GRPC_STATUS, "");
  if (/^(?:The server does not implement|unknown service \w{1,20}\.v1\.)/.test(details))
    return "it does not know this call (check the port, and the version that runs there)";
  return GRPC_DETAILS.test(details) ? `it ${describeConnectionError(details) ?? "cannot be reached"}` : details;
}
