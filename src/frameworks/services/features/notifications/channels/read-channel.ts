/** Validates a channel. No message quotes a URL, because URLs are secrets. */
import { X509Certificate } from "node:crypto";
import { unescape } from "node:querystring";
import { MesarchError } from "../../../../../sdk/index.ts";
import type { Fields } from "../../../../common/documents/field.ts";
import { type Channel, CHANNEL_KINDS, MAX_CA_BYTES } from "./channel.ts";

const MAX_URL_LENGTH = 2_048;
const MAX_ADDRESS_LENGTH = 254;

export function readChannel(fields: Fields): Channel {
  const kind = fields.require("kind").oneOf(CHANNEL_KINDS);
  const given = fields.require("url").string(MAX_URL_LENGTH);
  const ca = fields.nonEmpty("ca")?.string(MAX_CA_BYTES);
  const trust = ca === undefined ? {} : { ca: certificatesIn(ca) };
  if (kind !== "mail") return { kind, url: httpUrl(given).href, ...trust };
  const url = smtpUrl(given);
  const to = mailAddress(fields.require("to").string(MAX_ADDRESS_LENGTH), "recipient");
  // Most servers accept only the login's own address as the sender.
  const login = unescape(url.username);
  const from = fields.nonEmpty("from")?.string(MAX_ADDRESS_LENGTH) ?? (isMailAddress(login) ? login : to);
  return { kind, url: url.href, ...trust, to, from: mailAddress(from, "sender") };
}

function httpUrl(text: string): URL {
  const url = parseUrl(text);
  if (url?.protocol !== "https:" && url?.protocol !== "http:")
    return refuse("the address is not an HTTP or HTTPS URL", "Write it as https://host/path, on one line.");
  if (url.protocol === "http:" && hasLogin(url)) refuse("a password is never sent without TLS", "Use an https:// URL.");
  return url;
}

function smtpUrl(text: string): URL {
  const url = parseUrl(text);
  if (url === null || !["smtp:", "smtps:", "smtp+plain:"].includes(url.protocol) || url.hostname === "") {
    return refuse(
      "the mail server's address is not an SMTP URL",
      "Write smtp://USER@HOST:587 for STARTTLS, or smtps://USER@HOST:465 for implicit TLS. Pass the password with --password-file.",
    );
  }
  if (url.pathname.length > 1 || url.search !== "" || url.hash !== "")
    refuse("the SMTP URL has a path or a query", "Remove it. If it is part of the password, pass that with --password-file.");
  if (url.protocol === "smtp+plain:" && hasLogin(url)) refuse("a password is never sent without TLS", "Use an smtp:// or smtps:// URL.");
  if (url.username === "" && url.password !== "") refuse("the SMTP URL has a password but no user", "Write it as smtp://USER@HOST.");
  if (url.username !== "" && url.password === "") refuse("the SMTP URL has a user but no password", "Add --password-file FILE.");
  return url;
}

/** The parser would silently join several lines. */
function parseUrl(text: string): URL | null {
  return /\s/.test(text) ? null : URL.parse(text);
}

function hasLogin({ username, password }: URL): boolean {
  return username !== "" || password !== "";
}

function mailAddress(text: string, role: string): string {
  if (isMailAddress(text)) return text;
  return refuse(`the ${role} is not one mail address`, "Write it as name@example.com. For several recipients, add several channels.");
}

function isMailAddress(text: string): boolean {
  return /^[\w.%+'=-]{1,64}@[a-z\d.-]{1,189}$/i.test(text);
}

/** Drops everything else in the file, such as a private key. */
function certificatesIn(pem: string): string {
  const blocks = pem.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [pem];
  try {
    return blocks.map((block) => new X509Certificate(block).toString()).join("");
  } catch {
    return refuse("the CA file has no valid certificate in PEM", "Use the certificate of the CA that issued the server's certificate.");
  }
}

function refuse(message: string, remedy: string): never {
  throw new MesarchError("invalid", message, { remedy });
}
