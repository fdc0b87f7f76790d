/** Looks at a master's own door from outside: it has to be where others are told to find it. */
import type { ChannelCredentials } from "@grpc/grpc-js";
import { withDeadline } from "../../util/async/abort.ts";
import { connected, openClient } from "../../wire/channel.ts";
import { authenticationFailure, masterAt } from "./agent-link.ts";
import { scaled } from "../../util/async/timeout.ts";

const PATIENCE_MS = 5_000;

/** Dials the address as others would; says who answers there if not this master. */
export async function whoElseAnswers(
  address: string,
  master: string,
  signal: AbortSignal,
  credentials?: ChannelCredentials,
): Promise<string | undefined> {
  const client = openClient(address, { kind: "member", credentials });
  using bounded = withDeadline(signal, PATIENCE_MS);
  try {
    await connected(client, bounded.signal);
    const other = await masterAt(client, scaled(PATIENCE_MS));
    return other.endsWith(`/${master}`) ? undefined : `${other === "" ? "another program" : `master ${other}`} answers there`;
  } catch {
    if (signal.aborted) return undefined;
    const failure = await authenticationFailure(address, credentials);
    return failure === undefined ? "nothing answers there" : `the process there ${failure}`;
  } finally {
    client.close();
  }
}
