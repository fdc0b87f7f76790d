/** Logs a browser out. The registry lists the session until it would have expired, so that every master rejects its tokens. */
import { SESSION_LIFE_MS } from "../../../model/browser/browser-api.ts";
import { unexpired } from "../../../model/access/revocations.ts";
import { wallClock } from "../../state/state.ts";
import { type CommandEntry, done, refuse } from "../command.ts";
import { putMeta } from "../credentials.ts";

/** The list is part of one registry row. It is apart from the revocations, so that logging out cannot use up their room. */
const MAX_ENTRIES = 1_000;
const MAX_PER_PRINCIPAL = 50;
const PRINCIPAL_LENGTH = 64;

export const endSession: CommandEntry<"endSession"> = {
  fromGrpc: (request) => request,
  permissions: (_request, _tables, { principal }) => [["endSession", { owner: principal }]],
  needsAuthentication: true,
  run(state, tx, _request, { caller }) {
    const { session } = caller;
    if (session === undefined) return refuse("invalid", "the caller did not authenticate with the token of a browser session");
    const nowMs = Math.floor(wallClock(state, tx.now));
    const entries = unexpired(state.tables.meta!.endedSessions?.entries ?? [], nowMs);
    if (entries.some(({ id }) => id === session.id)) return done("the session has ended");
    const principal = caller.principal.slice(0, PRINCIPAL_LENGTH).toWellFormed();
    if (entries.length >= MAX_ENTRIES || entries.filter((entry) => entry.principal === principal).length >= MAX_PER_PRINCIPAL) {
      return refuse("refused", "too many sessions were ended in the last 12 hours; this one expires when its token is no longer renewed");
    }
    // The owner of a password can sign a token with any time.
    const expiresMs = Math.max(0, Math.min(session.endsMs, nowMs + 2 * SESSION_LIFE_MS));
    putMeta(state, tx, { endedSessions: { entries: [...entries, { id: session.id, principal, expiresMs }] } });
    return done("the session has ended");
  },
};
