/** The issuers of a company's people, of GitHub Actions and of GitLab, with TLS, and a person's browser. For `IsolatedHost.load`. */
import dns from "node:dns";
import tls from "node:tls";
import { CiIssuer, GITLAB_PUSH } from "../../fakes/ci-issuer.ts";
import { type Accounts, PeopleIssuer } from "../../fakes/people-issuer.ts";
import { confirmLogin } from "../../login-browser.ts";
import type { Issued } from "../../test-authority.ts";

let people: PeopleIssuer;
let gitlab: CiIssuer;

/** All issuers have the host name `name`, for which `certificate` is valid. Returns their URLs, and the variables of a job of GitHub. */
export async function start(ip: string, name: string, certificate: Issued, ca: string, accounts: Accounts) {
  tls.setDefaultCACertificates([ca]);
  // This process sees the machine's /etc/hosts, and not its host's.
  const { lookup } = dns;
  dns.lookup = (_host, ...rest) => lookup(ip, ...rest);
  const address = { ip, port: 0, tls: certificate };
  const github = await CiIssuer.start(address, name);
  [people, gitlab] = await Promise.all([PeopleIssuer.start(accounts, address, name), CiIssuer.start(address, name)]);
  return { urls: { login: people.url, github: github.url, gitlab: gitlab.url }, githubVariables: github.githubVariables };
}

export const confirm = (link: string, account: string): Promise<string> => confirmLogin(link, { login: account, password: "any" });
export const gitlabJwt = (aud: string): Promise<string> => gitlab.jwt({ ...GITLAB_PUSH, aud });
export const disable = (account: string): void => void delete people.accounts[account];
export const stopLogins = (): void => people[Symbol.dispose]();
