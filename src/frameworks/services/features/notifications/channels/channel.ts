/** A channel is an address that an admin has added, under a name. The command line imports this file, so it must stay light. */
import { MesarchError } from "../../../../../util/base/errors.ts";

export const CHANNELS_PATH = "/mesarch/v1/channels";
export const CHANNEL_KINDS = ["webhook", "slack", "mail", "heartbeat"] as const;
export const MAX_CA_BYTES = 32 * 1024;
/**
 * The time limit of one attempt, from the lookup of the server's name to its last response. A mail that is confirmed too late is sent
 * twice, so RFC 5321 advises 10 minutes in section 4.5.3.2.6.
 */
export const DELIVERY_TIMEOUT_MS: Readonly<Record<Channel["kind"], number>> = { webhook: 30_000, slack: 30_000, mail: 600_000, heartbeat: 10_000 };
/** A user waits for a test, so it takes at most this long. */
export const TEST_TIMEOUT_MS = 120_000;

interface Server {
  /** A secret: it can contain a token or a password. For mail, it is the URL of the SMTP server. */
  readonly url: string;
  /** Certificates in PEM, which are trusted in addition to the host's. */
  readonly ca?: string | undefined;
}

export interface HttpChannel extends Server {
  readonly kind: "webhook" | "slack" | "heartbeat";
}

export interface MailChannel extends Server {
  readonly kind: "mail";
  readonly to: string;
  readonly from: string;
}

export type Channel = HttpChannel | MailChannel;

export interface Delivery {
  /** In ISO 8601. */
  readonly time: string;
  /** Absent if it succeeded. */
  readonly error?: string | undefined;
  readonly remedy?: string | undefined;
  /** The number of consecutive failures, including this one. */
  readonly failures: number;
  /** The server's short answer to a test or a heartbeat that has succeeded, unless it is a plain "ok". */
  readonly reply?: string | undefined;
  /** The server has asked for a pause until this time, in ISO 8601. */
  readonly retryAt?: string | undefined;
}

/** A notification that a channel did not accept, although it accepted a substitute. */
export interface Refusal {
  /** When it was given up, in ISO 8601. */
  readonly time: string;
  readonly title: string;
  readonly error: string;
}

export interface ChannelView {
  readonly name: string;
  readonly kind: Channel["kind"];
  /** Without its secret parts. */
  readonly address: string;
  readonly lastDelivery?: Delivery | undefined;
  /** Present for a day. */
  readonly lastRefusal?: Refusal | undefined;
}

export type ChannelChange = "added" | "replaced" | "unchanged";

/** The message does not quote the name, because a URL may have been given in its place. */
export function requireChannelName(name: string): void {
  if (/^[a-z\d][\w.-]{0,62}$/i.test(name)) return;
  throw new MesarchError("invalid", "the channel's name is not valid", {
    remedy: "Use up to 63 letters, digits, dots, dashes and underscores, such as ops.",
  });
}

/** Shows only the scheme, host and port of the URL. Chat services have their token in the path. */
export function describeAddress(channel: Channel): string {
  const { protocol, host, pathname, search } = new URL(channel.url);
  if (channel.kind === "mail") return `${channel.to} via ${protocol}//${host}`;
  return `${protocol}//${host}/${pathname === "/" && search === "" ? "" : "…"}`;
}
