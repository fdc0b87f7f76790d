/**
 * The part of HAProxy's configuration for slow password hashes, which would stall HAProxy if it verified them itself.
 *
 * A request with unknown credentials waits in the backend `passwords` for the daemon's verdict. If they are right, their digest enters a
 * table, and the request is routed again. Later requests find the digest, and do not need the daemon. A new secret has other digests.
 */
import { DIGEST_BYTES } from "../../frameworks/routing/table.ts";
import type { IngressSettings } from "../settings.ts";
import { reroutingServers, STAYS_ON_HTTP2 } from "./http2.ts";
import { CONFIG_DIRECTORY } from "./names.ts";
import { refuse } from "./responses.ts";
import { passOnTrace } from "./trace-rules.ts";

export const PASSWORD_SOCKET = "passwords.sock";
export const PASSWORD_BACKEND = "passwords";
export const CHALLENGE = `${refuse(401, "this route needs a user name and a password")} hdr www-authenticate 'Basic realm="restricted", charset="UTF-8"'`;
export const IS_VERIFIED = `{ var(txn.digest),in_table(${PASSWORD_BACKEND}) }`;
/** The limits of htpasswd, which also bound the work of a check. */
export const FITS_CHECK = "{ http_auth_user -m len le 255 } { http_auth_pass -m len le 255 }";

export const PASSWORD_ENGINE_FILE = `${CONFIG_DIRECTORY}/passwords.cfg`;
export const PASSWORD_ENGINE = `[passwords]
spoe-agent daemon
  groups check
  option var-prefix passwords
  timeout hello 5s
  timeout idle 30s
  timeout processing 20s
  use-backend password-checker

spoe-message credentials
  args key=var(txn.key) user=http_auth_user password=http_auth_pass

spoe-group check
  messages credentials
`;

export const passwordSections = (settings: IngressSettings): string => `
backend ${PASSWORD_BACKEND}${passOnTrace(settings)}
  stick-table type string len ${2 * DIGEST_BYTES + 1} size 100k expire 24h
  filter spoe engine passwords config ${PASSWORD_ENGINE_FILE}
  http-request send-spoe-group passwords check
  ${CHALLENGE} if { var(txn.passwords.verdict) -m str wrong }
  ${refuse(503, "the password cannot be checked now")} hdr retry-after 5 unless { var(txn.passwords.verdict) -m str right }
  http-request track-sc1 var(txn.digest)
  # The second pass writes the access log.
  http-response set-log-level silent
${reroutingServers("again", STAYS_ON_HTTP2)}

backend password-checker
  mode tcp
  retries 0
  timeout server 1m
  server daemon unix@${PASSWORD_SOCKET}`;
