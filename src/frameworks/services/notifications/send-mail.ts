/** Submits one mail to an SMTP server. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { unescape } from "node:querystring";
import { hostOf } from "../../../core/model/host-port.ts";
import { MesarchError } from "../../../sdk/index.ts";
import { dial, secureContext } from "../../../util/net/send-request.ts";
import type { MailChannel } from "./channel.ts";
import { connectionFailure, quote } from "./delivery-errors.ts";
import { mailText } from "./message-text.ts";
import type { Notification } from "./notification.ts";

/** The fields that nodemailer adds to an error. */
interface SmtpError {
  readonly command?: string;
  readonly response?: string;
}

const DEFAULT_PORTS: Readonly<Record<string, string>> = { "smtp:": "587", "smtps:": "465", "smtp+plain:": "25" };
const MAX_RESPONSE_BYTES = 16 * 1024;

/** By the first word of the SMTP command that failed. */
const REJECTIONS: Readonly<Record<string, readonly [what: string, remedy: string]>> = {
  STARTTLS: ["does not offer STARTTLS", "Use the server's port for TLS. For a relay without TLS and login, use smtp+plain://."],
  AUTH: ["rejected the login", "Check the user and the password."],
  MAIL: ["rejected the sender", "Check the login, or choose another sender with --from."],
  RCPT: ["rejected the recipient", "Check the address, and whether the server requires a login."],
};

/** Rejects with `MesarchError`. */
export async function sendMail({ url: address, ca, from, to }: MailChannel, notification: Notification, signal: AbortSignal): Promise<void> {
  const { createTransport } = await import("nodemailer");
  const url = new URL(address);
  url.port ||= DEFAULT_PORTS[url.protocol]!;
  // Nodemailer would ask DNS before it reads /etc/hosts, so it gets an open connection.
  const connection = dial(url).on("error", () => {});
  try {
    await once(connection, "connect", { signal });
    const transport = createTransport({
      connection,
      host: hostOf(url.hostname),
      secure: url.protocol === "smtps:",
      requireTLS: url.protocol === "smtp:",
      ignoreTLS: url.protocol === "smtp+plain:",
      tls: { secureContext: secureContext({ authorities: ca === undefined ? [] : [ca] }), rejectUnauthorized: true },
      maxResponseSize: MAX_RESPONSE_BYTES,
      ...(url.username !== "" && { auth: { user: unescape(url.username), pass: unescape(url.password) } }),
    });
    // Mail systems recognize a repeated delivery by its id.
    const digest = createHash("sha256").update(`${notification.cluster} ${notification.id}`).digest("hex");
    await transport.sendMail({
      from: { name: "mesarch", address: from },
      to,
      ...mailText(notification),
      messageId: `<${digest.slice(0, 32)}${from.slice(from.indexOf("@"))}>`,
      headers: { "Auto-Submitted": "auto-generated" },
      signal,
    });
  } catch (error) {
    throw mailFailure(url, error);
  } finally {
    connection.destroy();
  }
}

function mailFailure(url: URL, error: unknown): MesarchError {
  const { command = "", response } = error as SmtpError;
  if (response === undefined) return connectionFailure(url, error);
  const [what, remedy] = REJECTIONS[command.split(" ")[0]!] ?? ["rejected the mail", "Check the port, and the log of the mail server."];
  return new MesarchError(response.startsWith("5") ? "refused" : "unavailable", `${url.host} ${what}: ${quote(url, response)}`, { remedy });
}
