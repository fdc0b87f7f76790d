/** A notification as text for people. Titles and items contain text that tenants have chosen, such as the error of a task. */
import { printable } from "../../../../../util/base/printable.ts";
import type { Notification, NotificationItem } from "./notification.ts";

/** Discord accepts 2,000 characters, which is the lowest limit among the chat services. */
const MAX_CHAT_LENGTH = 1_900;
const MAX_CHAT_LINE_LENGTH = 500;
const ZERO_WIDTH_SPACE = "\u200b";
/** The characters that begin a mention, an entity, a Markdown link's target, a channel's name, a URL's rest, or a domain's ending. */
const ACTIVE_CHARACTERS = /[@&\]]|[#~](?=\p{L})|:(?=[/\p{L}])|\.(?=\p{L}{2})/gu;
/** A command without the characters of a mention, of markup or of a URL's scheme. */
const COMMAND = "`mesarch (?:[\\w /.=,+'-]|:(?!/))+`";
const FINAL_COMMANDS = new RegExp(` Run ${COMMAND}(?: or ${COMMAND})*$`);
const LOOK_ALIKES: Readonly<Record<string, string>> = { "<": "‹", ">": "›", "`": "'" };

export function mailText({ title, items, cluster, time }: Notification): { readonly subject: string; readonly text: string } {
  const paragraphs = [oneLine(title), items.map((item) => `- ${describeItem(item)}`).join("\n"), `Cluster: ${oneLine(cluster)}\nTime: ${time}\n`];
  return { subject: `[mesarch] ${oneLine(title)}`, text: paragraphs.filter((paragraph) => paragraph !== "").join("\n\n") };
}

/** Each item is a code span, in which `*` and `_` are no markup. */
export function chatText({ title, items, cluster }: Notification): string {
  const lines = [inert(title)];
  const footer = `mesarch cluster \`${inert(cluster)}\``;
  let length = lines[0]!.length + footer.length;
  for (const [index, item] of items.entries()) {
    const line = chatLine(describeItem(item));
    length += line.length + 1;
    lines.push(length > MAX_CHAT_LENGTH ? `and ${items.length - index} more` : line);
    if (length > MAX_CHAT_LENGTH) break;
  }
  return [...lines, footer].join("\n");
}

/** The commands of the remedy stay unchanged, so that they can be pasted. A tenant's text is never at the end of a message. */
function chatLine(text: string): string {
  const start = FINAL_COMMANDS.exec(text)?.index ?? text.length;
  return `• \`${inert(text.slice(0, start))}\`${text.slice(start)}`;
}

/**
 * Makes text unable to mention anyone or to form a link. The chat services share no escape syntax: `&lt;` is Slack's, and
 * Mattermost reacts to a bare `@channel`. So angle brackets are replaced, and a zero-width space (here `|`) splits the other forms:
 *
 *     <!here> @all [pay](https://a.example)    becomes    ‹!here› @|all [pay]|(https:|//a.|example)
 */
function inert(text: string): string {
  const safe = text.replace(/[<>`]/g, (character) => LOOK_ALIKES[character]!).replace(ACTIVE_CHARACTERS, `$&${ZERO_WIDTH_SPACE}`);
  return oneLine(safe.length > MAX_CHAT_LINE_LENGTH ? `${safe.slice(0, MAX_CHAT_LINE_LENGTH)}…` : safe);
}

function describeItem({ kind, subject, message }: NotificationItem): string {
  return oneLine(`${kind} ${subject}: ${message}`);
}

function oneLine(text: string): string {
  return printable(text.replace(/\s+/g, " "));
}
