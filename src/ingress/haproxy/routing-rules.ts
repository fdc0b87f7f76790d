/** The rules of HAProxy's configuration that find the route of a request, and apply it. */
import type { IngressSettings } from "../settings.ts";
import { httpShareRules } from "./connection-shares.ts";
import { featureChanges, featureChecks } from "./feature-rules.ts";
import { IS_H2C } from "./grpc-errors.ts";
import { BACKEND_CHOICE, serverChoice } from "./keep-alive-config.ts";
import { FLAGS_FILE, mapFile, SUCCESSOR } from "./names.ts";
import { MISDIRECTED_RULE } from "./passthrough-config.ts";
import { refuse } from "./responses.ts";
import { FIRST_STEP_RULES, ONE_STEP_RULE } from "./second-step.ts";

/**
 * `txn.site` is the host of the routes that apply: the request's own, its wildcard, or else `*`. `map_beg` finds the longest prefix.
 * `siteRules` run as soon as the site is known. A request for a route without features leaves before `featureChecks`.
 * `step` is "first" in a frontend for clients, which passes writes to a second step.
 *
 * Example: the host `WWW.Shop.example.:8080` becomes `www.shop.example`, whose wildcard is `*.shop.example`. The paths `/a/../b` and
 * `/a%2f%2e%2e;x` are refused, because they have two dots between separators. `/a/..b` is not.
 */
export function routingRules(settings: IngressSettings, step: "first" | "second", siteRules: readonly string[] = []): string {
  const { httpPort, httpsPort } = settings;
  const trySite = `set-var(txn.site),map_str(${mapFile("hosts")})`;
  const challenge = `path,map_str(${mapFile("challenges")})`;
  const toHttps = (port: string): string =>
    `http-request redirect code 308 location https://%[var(txn.host)]${port}%[pathq] if { var(txn.scheme) -m str https } !{ req.hdr(x-forwarded-proto,-1) -m str https }`;
  const redirects = [toHttps(httpsPort === 443 || httpsPort === 0 ? "" : `:${httpsPort}`)];
  // A load balancer that maps port 80 to the ingress is expected to map 443, too.
  if (httpPort !== 80 && httpsPort !== 443) redirects.unshift(`${toHttps("")} { req.hdr(x-forwarded-port,-1) -m str 80 }`);
  const admission = step === "first" ? `${httpShareRules(settings)}\n${FIRST_STEP_RULES}` : httpShareRules(settings);
  return String.raw`  http-request allow if { stopping } !{ str(last),map_str(${FLAGS_FILE}) -m found }
  http-request return status 200 content-type text/plain lf-string %[${challenge}] if { ${challenge} -m found }
  ${refuse(400, "the path must not have a .. segment")} if { path_reg -i '(/|\\|%2f|%5c)(\.|%2e){2}($|[/;\\]|%2f|%5c)' }
  http-request set-var(txn.scheme) req.fhdr(host),lower,set-var(txn.host),${trySite}
  http-request set-var(txn.scheme) 'var(txn.host),regsub("\.?(:[0-9]*)?$",""),set-var(txn.host),${trySite}' unless { var(txn.scheme) -m found }
  http-request set-var(txn.scheme) 'var(txn.host),regsub("^[a-z0-9_-]+","*"),${trySite}' unless { var(txn.scheme) -m found }
  http-request set-var(txn.scheme) str(*),${trySite} unless { var(txn.scheme) -m found }
  ${[...siteRules, ...redirects].join("\n  ")}
  http-request set-var(txn.path) path
  http-request set-var(txn.backend) var(txn.site),concat(,txn.path,/),map_beg(${mapFile("routes")}) if { var(txn.scheme) -m found }
${ONE_STEP_RULE}
${admission}
${serverChoice()}
  http-request allow if { var(txn.server) -m found } || { var(txn.backend) -m beg slot- }
  # A connection from before the host's TLS passthrough.
  ${MISDIRECTED_RULE} !{ var(txn.backend) -m found }
  ${refuse(404, "no service has a route for this host and path")} unless { var(txn.backend) -m found }
${featureChecks(settings.responseTimeoutMs)}
${admission}
${featureChanges()}
${serverChoice(`!${IS_H2C} `)}
${BACKEND_CHOICE}
  default_backend ${SUCCESSOR}`;
}
