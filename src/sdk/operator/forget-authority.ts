/**
 * Ends the trust in old CAs once the connected clients have renewed their certificates (1.10). The leader refuses an early request, so
 * this waits for it. Every step may be repeated, also at another leader.
 */
import { delay } from "../../util/async/abort.ts";
import { NO_EPOCH } from "../../util/base/epoch.ts";
import { type ErrorCode, toMesarchError } from "../../util/base/errors.ts";
import { forgetRefusal } from "../../core/model/access/renewals.ts";
import type { CredentialPage, CredentialView, Renewals } from "../../wire/gen/mesarch/v1/credentials.ts";
import type { CallOptions } from "../scheduler/pending-calls.ts";
import type { OperatorConnection } from "./connection.ts";
import { listCredentials } from "./credentials.ts";
import { changeAuthority } from "./identities.ts";

const WAIT_MS = 60_000;
const POLL_MS = 500;
/** These come from a change of leader, or from a client that has connected since the last poll. */
const PASSING: readonly ErrorCode[] = ["no_leader", "unavailable", "timed_out", "conflict"];

export interface ForgetOptions extends CallOptions {
  /** Forget the old CAs even if connected clients still depend on them. It still waits for those that renew on request. Default false. */
  readonly force?: boolean | undefined;
}

/** The credentials that depended on the old CAs, or may have. */
export interface EndedCredentials {
  readonly identities: readonly CredentialView[];
  readonly tokens: readonly CredentialView[];
  /** False if the lists lack some, because they are full. */
  readonly isComplete: boolean;
}

export async function forgetAuthorities(
  connection: OperatorConnection,
  { force = false, ...options }: ForgetOptions,
  onProgress: (renewals: Renewals) => void = () => {},
): Promise<EndedCredentials> {
  const { clock } = connection;
  const deadline = clock.now() + WAIT_MS;
  let hasReachedLeader = false;
  let ended: EndedCredentials | undefined;
  for (; ; await delay(POLL_MS, options.signal, clock)) {
    const isLast = clock.now() >= deadline;
    try {
      const { renewals } = await fetchPage(connection, false, undefined, options);
      hasReachedLeader = true;
      if (renewals !== undefined && !isLast && shouldWait(renewals, force)) {
        onProgress(renewals);
        continue;
      }
      // If an earlier attempt took effect without a response, the lists no longer show what it ended.
      if (ended === undefined || renewals?.connected !== 0) ended = await listEnded(connection, options);
      const { address } = await connection.nextLeader(NO_EPOCH, options);
      await changeAuthority(connection.masters, address, "forget", options.timeoutMs ?? connection.timeoutMs, force || undefined);
      return ended;
    } catch (error) {
      options.signal?.throwIfAborted();
      if (isLast || !hasReachedLeader || !PASSING.includes(toMesarchError(error).code)) throw error;
    }
  }
}

function shouldWait(renewals: Renewals, force: boolean): boolean {
  return force ? renewals.renewing > 0 || renewals.isStarting : forgetRefusal(renewals) !== undefined;
}

async function listEnded(connection: OperatorConnection, options: CallOptions): Promise<EndedCredentials> {
  const identities = await listCredentials((after) => fetchPage(connection, false, after, options));
  const tokens = await listCredentials((after) => fetchPage(connection, true, after, options));
  const ends = ({ ca, revoked }: CredentialView): boolean => !revoked && (ca === "old" || ca === "unknown");
  return { identities: identities.credentials.filter(ends), tokens: tokens.credentials.filter(ends), isComplete: !identities.incomplete };
}

function fetchPage(connection: OperatorConnection, tokens: boolean, after: string | undefined, options: CallOptions): Promise<CredentialPage> {
  return connection.query({ $case: "listCredentials", value: { tokens, after } }, "credentials", options);
}
