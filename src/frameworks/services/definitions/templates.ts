/** Templates: files and variables whose text is completed when an instance is launched. */
import type { Field } from "../../common/documents/field.ts";
import { resolveId } from "./ids.ts";
import { limits } from "./limits.ts";

/** It has either `path` or `env`. */
export interface Template {
  readonly path?: string | undefined;
  readonly env?: string | undefined;
  readonly text: string;
}

export type Part =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "variable"; readonly name: string; readonly isQuoted?: true }
  | { readonly kind: "invalid"; readonly text: string }
  | PeerReference;

/** The address or a port of one instance of a service with persistent volumes. */
export interface PeerReference {
  readonly kind: "peer";
  readonly serviceId: string;
  readonly index: number;
  /** Undefined for the address. */
  readonly portName?: string | undefined;
}

const MAX_TEMPLATES = 16;
const MAX_PLACEHOLDERS = 256;
const VARIABLE = /^[A-Za-z_]\w*$/;
const PLACEHOLDER_REMEDY =
  "Use {{VARIABLE}}, {{quote VARIABLE}}, {{address SERVICE INDEX}} or {{port SERVICE INDEX NAME}}. Write {{{{ for two opening braces.";

/** @param base the group that relative service ids are resolved against. */
export function parseTemplate(text: string, base: string): Part[] {
  const parts: Part[] = [];
  let position = 0;
  for (let start; (start = text.indexOf("{{", position)) !== -1;) {
    parts.push({ kind: "text", text: text.slice(position, start) });
    if (text.startsWith("{{{{", start)) {
      parts.push({ kind: "text", text: "{{" });
      position = start + 4;
      continue;
    }
    const end = text.indexOf("}}", start);
    if (end === -1) return [...parts, { kind: "invalid", text: text.slice(start) }];
    position = end + 2;
    parts.push(parsePlaceholder(text.slice(start + 2, end), base) ?? { kind: "invalid", text: text.slice(start, position) });
  }
  return [...parts, { kind: "text", text: text.slice(position) }];
}

function parsePlaceholder(source: string, base: string): Part | undefined {
  const [name = "", ...args] = source.trim().split(/\s+/);
  if (args.length === 0) return VARIABLE.test(name) ? { kind: "variable", name } : undefined;
  if (name === "quote" && args.length === 1) return VARIABLE.test(args[0]!) ? { kind: "variable", name: args[0]!, isQuoted: true } : undefined;
  const [service = "", index = "", portName] = args;
  const isKnown = (name === "address" && args.length === 2) || (name === "port" && args.length === 3);
  return isKnown && /^\d{1,4}$/.test(index) ? { kind: "peer", serviceId: resolveId(service, base), index: Number(index), portName } : undefined;
}

export function readTemplates(field: Field | undefined, hasImage: boolean): Template[] | undefined {
  const targets = new Set<string>();
  return field?.list(MAX_TEMPLATES).map((entry) =>
    entry.object((fields) => {
      const [path, env] = [fields.nonEmpty("path"), fields.nonEmpty("env")];
      if ((path === undefined) === (env === undefined)) entry.refuse("needs either path or env", "Set path for a file, or env for a variable.");
      const template = { path: path && readPath(path, hasImage), env: env && readVariableName(env), text: readText(fields.require("text")) };
      const target = template.path ?? `$${template.env}`;
      if (targets.has(target)) entry.refuse(`${target} has another template`, "Remove one of them.");
      targets.add(target);
      return template;
    }),
  );
}

/** The path becomes part of a shell command, so it has no character that needs quoting. */
function readPath(field: Field, hasImage: boolean): string {
  const path = field.string(255);
  const segments = (hasImage && path.startsWith("/") ? path.slice(1) : path).split("/");
  if (segments.every((segment) => /^[\w.][\w.-]*$/.test(segment) && segment !== "." && segment !== "..")) return path;
  return field.refuse("is not a valid path", "Use letters, digits, dots, dashes and underscores. It can be absolute only with an image.");
}

function readVariableName(field: Field): string {
  const name = field.string(256);
  return VARIABLE.test(name) ? name : field.refuse("is not a valid variable name", "Use letters, digits and underscores.");
}

function readText(field: Field): string {
  const text = field.string(limits.definitionBytes);
  const placeholders = parseTemplate(text, "/").filter(({ kind }) => kind !== "text");
  if (placeholders.length > MAX_PLACEHOLDERS) field.refuse(`has more than ${MAX_PLACEHOLDERS} placeholders`, "Remove some.");
  const invalid = placeholders.find((part) => part.kind === "invalid");
  return invalid === undefined
    ? text
    : field.refuse(`the {{ in line ${lineOf(text, invalid.text)} of the text does not begin a placeholder`, PLACEHOLDER_REMEDY);
}

/** Errors name a line, because the text may contain a password. */
function lineOf(text: string, part: string): number {
  return text.slice(0, Math.max(0, text.indexOf(part))).split("\n").length;
}
