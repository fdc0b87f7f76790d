/** Issues the tokens of browser sessions. All methods fail with a `MesarchError`. */
import type { SessionToken } from "../model/browser/browser-api.ts";
import type { EdgeCaller } from "../model/access/caller.ts";

export interface BrowserSessions {
  readonly isRequired: boolean;
  readonly hasPasswords: boolean;
  /** Begins a session for the caller, or renews the one that it has. `authorization` is the header that it sent, if any. */
  issue(caller: EdgeCaller, authorization: string | undefined): Promise<SessionToken>;
  /** Begins a session, and returns a code by which a browser can fetch its token from this master, once. */
  createCode(caller: EdgeCaller, authorization: string | undefined): Promise<{ readonly code: string; readonly lifeMs: number }>;
  redeem(code: string): SessionToken;
}
