/** Turns the options of `mesarch notify add` into a request. The framework validates the values. */
import { CHANNEL_KINDS, MAX_CA_BYTES } from "../../frameworks/services/features/notifications/channels/channel.ts";
import { cleanText } from "../../util/base/clean-text.ts";
import { decodeTextFile } from "../../util/text/decode-text-file.ts";
import { UsageError } from "../config/usage-error.ts";
import { readInput } from "../input-file.ts";
import type { Io } from "../io.ts";

export type ChannelFlags = Partial<Record<(typeof CHANNEL_KINDS)[number] | "smtp" | "passwordFile" | "from" | "ca", string>>;

const MAX_SECRET_BYTES = 2 * 1024;

export async function readChannelFlags(flags: ChannelFlags, io: Io): Promise<object> {
  const { mail: to, smtp, from, passwordFile, ca } = flags;
  const [kind, ...others] = CHANNEL_KINDS.filter((each) => flags[each] !== undefined);
  if (kind === undefined || others.length > 0) throw new UsageError("give exactly one of --webhook, --slack, --mail and --heartbeat");
  if (kind !== "mail" && (smtp ?? from) !== undefined) throw new UsageError("--smtp and --from can only be used with --mail");
  const given = kind === "mail" ? smtp : flags[kind];
  if (given === undefined) throw new UsageError("--mail needs a mail server, such as --smtp smtp://USER@mail.example.com");
  const urlFile = given === "-" || given.startsWith("@") ? given.replace(/^@/, "") : undefined;
  if ([urlFile, passwordFile, ca].filter((path) => path === "-").length > 1) throw new UsageError("only one value can come from standard input");

  const read = async (path: string, maxBytes: number = MAX_SECRET_BYTES): Promise<string> => decodeTextFile(await readInput(path, io, maxBytes));
  const url = cleanText(urlFile === undefined ? given : await read(urlFile));
  if (url === "") throw new UsageError("the URL is empty (was a variable not set?)");
  return {
    kind,
    url: passwordFile === undefined ? url : withPassword(url, (await read(passwordFile)).trimEnd()),
    to,
    from,
    ca: ca === undefined ? undefined : await read(ca, MAX_CA_BYTES),
  };
}

function withPassword(text: string, password: string): string {
  const url = URL.parse(text);
  if (url === null || url.username === "") throw new UsageError("--password-file needs a URL with a user, such as smtp://USER@mail.example.com");
  if (password === "") throw new UsageError("the password file is empty");
  url.password = encodeURIComponent(password);
  return url.href;
}
