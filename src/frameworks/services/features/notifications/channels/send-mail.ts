/** Submits one mail to an SMTP server. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { hostname } from "node:os";
import { unescape } from "node:querystring";
import { hostOf } from "../../../../../core/model/network/host-port.ts";
import { type Clock, MesarchError } from "../../../../../sdk/index.ts";
import { scaled } from "../../../../../util/async/timeout.ts";
import { dial, secureContext } from "../../../../../util/net/send-request.ts";
import { DELIVERY_TIMEOUT_MS, type MailChannel } from "./channel.ts";
import { ChannelWideError, connectionFailure, quote, timeoutFailure } from "./delivery-errors.ts";
import { mailText } from "./message-text.ts";
import type { Notification } from "./notification.ts";

/** The fields that nodemailer adds to an error. */
interface SmtpError {
  readonly command?: string;
  readonly response?: string;
}

const DEFAULT_PORTS: Readonly<Record<string, string>> = { "smtp:": "587", "smtps:": "465", "smtp+plain:": "25" };
const MAX_RESPONSE_BYTES = 16 * 1024;
/** Some servers delay their greeting to deter spam. One that has sent nothing after this time is not waited for. */
const GREETING_TIMEOUT_MS = 60_000;

/** By the first word of the SMTP command that failed. */
const REJECTIONS: Readonly<Record<string, readonly [what: string, remedy: string]>> = {
  STARTTLS: ["does not offer STARTTLS", "Use the server's port for TLS. For a relay without TLS and login, use smtp+plain://."],
  AUTH: ["rejected the login", "Check the user and the password."],
  MAIL: ["rejected the sender", "Check the login, or choose another sender with --from."],
  RCPT: ["rejected the recipient", "Check the address, and whether the server requires a login."],
};

/** Rejects with `MesarchError`. */
export async function sendMail(channel: MailChannel, notification: Notification, limit: AbortSignal, clock: Clock): Promise<undefined> {
  const { url: address, ca, from, to } = channel;
  const { createTransport } = await import("nodemailer");
  const url = new URL(address);
  url.port ||= DEFAULT_PORTS[url.protocol]!;
  // Nodemailer would ask DNS before it reads /etc/hosts, so it gets an open connection.
  const connection = dial(url).on("error", () => {});
  const silence = new AbortController();
  const cancel = clock.after(scaled(GREETING_TIMEOUT_MS, clock), () => connection.bytesRead === 0 && silence.abort());
  const signal = AbortSignal.any([limit, silence.signal]);
  try {
    await once(connection, "connect", { signal });
    const transport = createTransport({
      connection,
      host: hostOf(url.hostname),
      name: greetingName(hostname(), channel),
      connectionTimeout: DELIVERY_TIMEOUT_MS.mail,
      greetingTimeout: DELIVERY_TIMEOUT_MS.mail,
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
    throw silence.signal.aborted ? timeoutFailure(url, GREETING_TIMEOUT_MS, " Port 465 needs smtps://.") : mailFailure(url, error);
  } finally {
    cancel();
    connection.destroy();
  }
}

/** The name in `EHLO`. Servers refuse one without a dot, and those of the loopback interface. */
export function greetingName(host: string, { from, to }: Pick<MailChannel, "from" | "to">): string {
  const names = [host, ...[from, to].map((address) => address.slice(address.indexOf("@") + 1))];
  return names.find((name) => /^(?!localhost\b)([a-z\d-]+\.)+(?!localdomain$)[a-z][a-z\d-]*$/i.test(name)) ?? "mesarch.internal";
}

function mailFailure(url: URL, error: unknown): MesarchError {
  const { command = "", response } = error as SmtpError;
  if (response === undefined) return connectionFailure(url, error);
  const [what, remedy] = REJECTIONS[command.split(" ")[0]!] ?? ["rejected the mail", "Check the port, and the log of the mail server."];
  const Failure = command === "DATA" ? MesarchError : ChannelWideError;
  return new Failure(response.startsWith("5") ? "refused" : "unavailable", `${url.host} ${what}: ${quote(url, response)}`, { remedy });
}
