/** The self-signed certificate that etcd creates for `--peer-auto-tls`. */
import { rm } from "node:fs/promises";
import { join } from "node:path";

/** etcd does not sync these files, and fails to start if a power loss has left them empty. Without them, it creates new ones. */
export async function discardPeerCertificate(dataDirectory: string): Promise<void> {
  await rm(join(dataDirectory, "fixtures/peer"), { recursive: true, force: true });
}
