/** The examples of docs/cluster/teams.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";

const page = readFileSync(join(import.meta.dirname, "../../docs/cluster/teams.md"), "utf8");
const blocks = (language: string): string[] =>
  Array.from(page.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)\\n\`\`\``, "gms")), ([, block]) => block!);
const [login, github, workflow, gitlab, pipeline] = blocks("yaml").map((block) => parse(block));
const [turnOn, publishCa, logIn, history, revoke] = blocks("sh");

export const COMMANDS = { turnOn, publishCa, logIn, history, revoke };
export const GITHUB_JOB = workflow.jobs.deploy;
export const GITLAB_JOB = pipeline.deploy;

/** The page's whole sso.yaml, with other URLs for the issuers that are named. */
export function documentedSettings(issuers: { login?: string; github?: string; gitlab?: string } = {}) {
  const withIssuer = (entry, issuer = entry.issuer) => ({ ...entry, issuer });
  return { login: withIssuer(login.login, issuers.login), ci: [withIssuer(github.ci[0], issuers.github), withIssuer(gitlab.ci[0], issuers.gitlab)] };
}
