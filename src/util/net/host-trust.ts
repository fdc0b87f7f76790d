/** Node verifies servers against its own list of CAs. This adds the host's, as curl, Docker and containerd use them. */
import tls from "node:tls";

let isDone = false;

/**
 * Adds the host's CAs (`/etc/ssl/certs`, or `SSL_CERT_FILE` and `SSL_CERT_DIR`) to the defaults of this process. Connections that name
 * their own CA, as all connections within a cluster do, are not affected. The first call blocks for about 100 ms, so daemons make it
 * at startup. The SDK must not call it: the process belongs to the SDK's user.
 */
export function trustHostAuthorities(): void {
  if (isDone) return;
  isDone = true;
  tls.setDefaultCACertificates([...new Set([...tls.getCACertificates("default"), ...tls.getCACertificates("system")])]);
}

/** Returns Node's CAs and the host's, in PEM. */
export function trustedAuthorities(): string {
  trustHostAuthorities();
  return tls.getCACertificates().join("\n");
}
