/** Checks that executors would accept the agent's certificate. It performs a real handshake, because TLS has many reasons to reject one. */
import { connect } from "node:tls";
import type { HostPort } from "../core/model/network/host-port.ts";
import { expectServer } from "./certificate-grants.ts";
import { scaled } from "../util/async/timeout.ts";
import { startIdleTimeout } from "../util/async/idle-timeout.ts";

const TIMEOUT_MS = 5_000;

/** `at` is the address that executors connect to, and `ca` has the CA certificates that they receive, in PEM. */
export function isTrustedAsAgent(at: HostPort, ca: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ ...at, ca, checkServerIdentity: expectServer("agent") });
    const settle = (isAccepted: boolean): void => {
      socket.destroy();
      resolve(isAccepted);
    };
    socket.once("secureConnect", () => settle(true));
    startIdleTimeout(socket, scaled(TIMEOUT_MS), () => settle(false));
    socket.on("error", () => settle(false));
  });
}
