/** Reads the field `files`: small files that are mounted read-only into an image. */
import type { Field, Fields } from "../../common/documents/field.ts";
import type { App, Container, MountedFile } from "./app.ts";
import { limits } from "./limits.ts";
import { readSecretName, refuseDuplicates } from "./read-values.ts";

export const ACCOUNT_ID = { max: 999_999_999 } as const;

export function readFiles(field: Field | undefined, container: Container | undefined, secrets: App["secrets"]): MountedFile[] | undefined {
  if (field === undefined) return undefined;
  if (container?.type !== "DOCKER") field.refuse("needs a container of type DOCKER", "Use templates instead.");
  const entries = field.list(limits.files);
  const files = entries.map((entry) => entry.object((fields) => readFile(fields, secrets)));
  refuseDuplicates(
    entries,
    files.map(({ path }) => path),
    "path",
  );
  return files;
}

function readFile(fields: Fields, secrets: App["secrets"]): MountedFile {
  const [text, base64, secret] = [fields.get("text"), fields.get("base64"), fields.nonEmpty("secret")];
  if ([text, base64, secret].filter(Boolean).length !== 1) fields.self.refuse("needs exactly one of text, base64 and secret", "Keep one of them.");
  return {
    path: readPath(fields.require("path")),
    text: text?.string(limits.definitionBytes),
    base64: base64 && readBase64(base64),
    secret: secret && readSecretName(secret, secrets),
    mode: readFileMode(fields.nonEmpty("mode")) ?? "444",
    uid: fields.nonEmpty("uid")?.integer(ACCOUNT_ID),
    gid: fields.nonEmpty("gid")?.integer(ACCOUNT_ID),
  };
}

function readPath(field: Field): string {
  const path = field.string(512);
  const isValid = path.startsWith("/") && !path.endsWith("/") && !path.split("/").includes("..");
  return isValid ? path : field.refuse('must be the absolute path of a file, without ".."', "Use a path such as /etc/app.conf.");
}

function readBase64(field: Field): string {
  const text = field.string(limits.definitionBytes).replaceAll(/\s/g, "");
  return /^[A-Za-z\d+/]*={0,2}$/.test(text) ? text : field.refuse("is not valid Base64", "Encode the file with base64, or use text.");
}

/** Returns three octal digits. */
export function readFileMode(field: Field | undefined): string | undefined {
  return field && (/^(?:0o?)?([0-7]{3})$/.exec(field.string())?.[1] ?? field.refuse("is not a file mode", 'Use octal digits, such as "0440".'));
}
