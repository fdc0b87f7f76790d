/** Text as people type, paste and save it: what does not belong to it is taken away here, before anything reads it. */

/** Takes no room on a screen: byte order marks, soft hyphens, zero-width spaces, directions of writing. */
const INVISIBLE = /[\u00ad\u061c\u180e\u200b\u200e\u200f\u202a-\u202e\u2060-\u2069\ufeff]/g;
/** One pair around the whole, as env files and web pages leave it. */
const QUOTED = /^(?:"([^"]*)"|'([^']*)'|[“„”]([^“„”]*)[“”]|[‘‚’]([^‘‚’]*)[‘’])$/;

/** Without what nobody sees; a no-break space is a blank. */
export function visibleText(text: string): string {
  return text.replace(INVISIBLE, "").replace(/\p{Zs}/gu, " ");
}

/** Without blanks, line ends and one pair of quotes around it, and without what nobody sees. */
export function cleanText(text: string): string {
  const bare = visibleText(text).trim();
  const quoted = QUOTED.exec(bare);
  return quoted === null ? bare : quoted.slice(1).join("").trim();
}
