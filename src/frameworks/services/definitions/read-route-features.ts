/** Reads what a route does besides forwarding. */
import type { Field, Fields } from "../../common/documents/field.ts";
import { MAX_RANGES, parseRange } from "../../routing/address-ranges.ts";
import { isDomain, type Route } from "./routes.ts";

/** These determine how a request reaches an instance. */
const FORWARDING_FIELDS = ["stripPrefix", "rewriteResponses", "sticky", "protocol", "allowDuplicateWrites"];
export const HTTP_FEATURES: readonly string[] = ["basicAuth", "redirect", ...FORWARDING_FIELDS];

export function readHttpFeatures(fields: Fields, { host, path }: Route): Route {
  const basicAuth = readBasicAuth(fields.get("basicAuth"));
  const redirect = fields.get("redirect");
  if (redirect !== undefined) {
    for (const name of ["port", "portIndex", "open", ...FORWARDING_FIELDS]) {
      fields.get(name)?.refuse("cannot be combined with redirect, which reaches no instance", "Remove one of them.");
    }
    return { basicAuth, redirect: readRedirect(redirect, host!) };
  }
  const stripPrefix = fields.get("stripPrefix")?.boolean() || undefined;
  if (stripPrefix && path === undefined) fields.require("stripPrefix").refuse("needs a path", "Add the prefix as path, such as /api.");
  const rewrites = fields.get("rewriteResponses");
  if (!stripPrefix) rewrites?.refuse("needs stripPrefix", "Remove it.");
  const rewriteResponses = rewrites?.boolean() === false ? false : undefined;
  return {
    basicAuth,
    stripPrefix,
    rewriteResponses,
    sticky: fields.get("sticky")?.boolean() || undefined,
    protocol: readProtocol(fields.get("protocol")),
    allowDuplicateWrites: fields.get("allowDuplicateWrites")?.boolean() || undefined,
  };
}

export function readAllow(field: Field | undefined): string[] | undefined {
  if (field === undefined) return undefined;
  const entries = field.node.kind === "scalar" ? [field] : field.list(MAX_RANGES);
  if (entries.length === 0) field.refuse("allows no address", "List addresses or ranges, or remove the field to allow all.");
  return entries.map((entry) => {
    const text = entry.string(64).trim();
    return parseRange(text) ? text : entry.refuse("is not an address or a range", "Write it like 192.0.2.7, 10.0.0.0/8 or 2001:db8::/32.");
  });
}

function readBasicAuth(field: Field | undefined): Route["basicAuth"] {
  if (field === undefined) return undefined;
  if (field.node.kind !== "object") field.refuse("must name a secret", "Store the passwords as a secret, and use { secret: NAME }.");
  return field.object((fields) => ({ secret: fields.require("secret").string(255) }));
}

function readRedirect(field: Field, ownHost: string): string {
  const target = field.string(300).trim().toLowerCase().replace(/\/$/, "");
  const [, scheme, host = "", port] = /^(https?:\/\/)?([^:/]+)(?::(\d{1,5}))?$/.exec(target) ?? [];
  const hasValidPort = port === undefined || (scheme !== undefined && Number(port) >= 1 && Number(port) <= 65_535);
  if (!isDomain(host) || !hasValidPort) {
    field.refuse("is not a host to redirect to", "Write it like shop.example or https://shop.example:8443. The path and the query are kept.");
  }
  if (host === ownHost && port === undefined) field.refuse("leads to the route's own host", "Name another host. For HTTPS, use tls.");
  return target;
}

function readProtocol(field: Field | undefined): Route["protocol"] {
  const protocol = field?.string(16).toLowerCase() ?? "http";
  if (protocol === "h2c" || protocol === "grpc") return protocol;
  return protocol === "http" ? undefined : field!.refuse("is not a protocol of instances", "Use http, h2c or grpc.");
}
