/** Recognizes password hashes by their form, so that the text of a hash never becomes a password. */

const FORMATS: readonly RegExp[] = [
  // The modular crypt format, also with escaped dollar signs, and its relatives in Django and Werkzeug.
  /^[^$]*\$.*\$[\w./+-]{20}/s,
  // The schemes of LDAP, nginx and Dovecot, such as {SSHA}.
  /\{[\w.-]{1,32}\}[\w./+]{13}/,
  // bcrypt in base64, as Caddy writes it.
  /^\W*JDJ[hi5]JD[\w+/]{70}/,
  // MySQL.
  /^\*[0-9A-F]{40}$/,
];

/** Whether the text contains a hash that names its scheme. */
export function containsHash(text: string): boolean {
  return FORMATS.some((format) => format.test(text));
}
