import type { JSX } from "preact";
import { authorOf } from "../../core/model/access/holder.ts";
import { info, logout, showLogin } from "../login/session.ts";

/** Shows the logged-in user. An open cluster has no users. */
export function Account(): JSX.Element | null {
  const { caller, login = "none" } = info.value ?? {};
  if (caller === undefined) {
    if (login === "none") return null;
    return (
      <button type="button" class="button small" onClick={() => showLogin()}>
        Log in
      </button>
    );
  }
  return (
    <div class="row account" role="group" aria-label="Account">
      <span>
        <strong>{authorOf(caller)}</strong> <small>{caller.kind}</small>
      </span>
      <button type="button" class="button small" onClick={() => void logout()}>
        Log out
      </button>
    </div>
  );
}
