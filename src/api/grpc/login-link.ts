/** Creates the link that `mesarch ui` prints. */
import { MesarchError } from "../../util/base/errors.ts";
import type { BrowserSessions } from "../../core/interfaces/browser-sessions.ts";
import { LOGIN_FRAGMENT } from "../../core/model/browser/browser-api.ts";
import type { EdgeCaller } from "../../core/model/access/caller.ts";
import type { CreateLoginLinkResponse } from "../../wire/gen/mesarch/v1/identity.ts";
import type { BrowserService } from "../master/browser-service.ts";

export type CreateLoginLink = (caller: EdgeCaller, authorization: string | undefined) => Promise<CreateLoginLinkResponse>;

/** `sessions` is undefined if this master authenticates no callers. */
export function loginLinks(browsers: () => BrowserService, sessions: BrowserSessions | undefined): CreateLoginLink {
  return async (caller, authorization) => {
    browsers().requireViewer(caller);
    const { url } = browsers();
    if (url === undefined) {
      throw new MesarchError("not_found", "this master serves no web UI", { remedy: "Start the masters with an --http-port other than 0." });
    }
    if (sessions === undefined || caller.principal === "") return { url, lifeMs: 0 };
    const { code, lifeMs } = await sessions.createCode(caller, authorization);
    caller.audit?.("createLoginLink", undefined, 200);
    return { url: url + LOGIN_FRAGMENT + code, lifeMs };
  };
}
