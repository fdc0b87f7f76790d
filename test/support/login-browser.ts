/** Does what a person does with the link of `mesarch login --sso`: follows it, and submits each form of the issuer. */
const MAX_PAGES = 20;
const ENTITIES = { "&amp;": "&", "&quot;": '"', "&#61;": "=" };

/** `values` fills the forms' fields by their names. A submit button is pressed only if it is named there. Resolves with the last page. */
export async function confirmLogin(link: string, values: Readonly<Record<string, string>>): Promise<string> {
  const cookies = new Map<string, string>();
  let [url, body] = [new URL(link), undefined as URLSearchParams | undefined];
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const headers = { accept: "text/html", cookie: [...cookies.values()].join("; ") };
    const response = await fetch(url, { method: body ? "POST" : "GET", body, headers, redirect: "manual" });
    for (const [pair] of response.headers.getSetCookie().map((line) => line.split(";"))) cookies.set(pair!.split("=")[0]!, pair!);
    const [page, location] = [await response.text(), response.headers.get("location")];
    const form = /(<form\b[^>]*>)(.*?)<\/form>/s.exec(page);
    if (location === null && (form === null || !response.ok)) return page;
    url = new URL(location ?? attribute(form![1]!, "action") ?? "", url);
    body = location === null ? fieldsOf(form![2]!, values) : undefined;
  }
  throw new Error(`the issuer keeps showing forms, the last at ${url}`);
}

function fieldsOf(form: string, values: Readonly<Record<string, string>>): URLSearchParams {
  const fields = new URLSearchParams();
  for (const [tag] of form.matchAll(/<(?:input|button)\b[^>]*>/g)) {
    const name = attribute(tag, "name");
    const value = values[name ?? ""] ?? (attribute(tag, "type") === "hidden" ? attribute(tag, "value") : undefined);
    if (name !== undefined && value !== undefined) fields.set(name, value);
  }
  return fields;
}

function attribute(tag: string, name: string): string | undefined {
  return new RegExp(`\\s${name}="([^"]*)"`).exec(tag)?.[1]?.replace(/&[#\w]+;/g, (entity) => ENTITIES[entity] ?? entity);
}

/** Returns the link in the output of `mesarch login --sso`, once that has one. */
export function linkIn(output: string): string | undefined {
  return /^ {2}(https?:\S+)\n/m.exec(output)?.[1];
}
