/** Finds the names of services in the texts of a definition. */
import type { JobSpec } from "../../frameworks/cron/jobs/job.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { type Audience, audienceOf, isInAudience } from "../../frameworks/services/definitions/audience.ts";
import { parentOf, segmentsOf } from "../../frameworks/services/definitions/ids.ts";
import { idOfShortName, namesIn } from "../../frameworks/services/features/isolation/mentions.ts";

export interface Mention {
  readonly id: string;
  readonly isShortName: boolean;
}

/** The default domains of the services framework. */
const DOMAIN = /\.(?:services\.mesarch|marathon\.mesos)$/;

export function textsOfJob({ command, arguments: args = [], environmentVariables = [] }: JobSpec): string[] {
  return [command, ...args, ...environmentVariables.map(({ value }) => value ?? "")];
}

export class ServiceNames {
  readonly #ids = new Set<string>();
  /** Without the domain. */
  readonly #byFullName = new Map<string, string>();
  /** By the project and the name. Services may share an alias. */
  readonly #byShortName = new Map<string, { readonly id: string; readonly audience: Audience }[]>();

  constructor(apps: Iterable<App>) {
    for (const app of apps) {
      const { id, aliases = [] } = app;
      this.#ids.add(id);
      const labels = segmentsOf(id).toReversed();
      // The second form is that of Mesos-DNS.
      for (const separator of [".", "-"]) this.#byFullName.set(labels.join(separator), id);
      for (const name of new Set([labels[0]!, ...aliases])) {
        const key = `${parentOf(id)} ${name}`;
        const audience = audienceOf(app, name === labels[0] ? undefined : name);
        this.#byShortName.set(key, [...(this.#byShortName.get(key) ?? []), { id, audience }]);
      }
    }
  }

  /** `project` is the group whose short names the client resolves, if it has one. `client` is set if it is a service. */
  *mentionedIn(texts: readonly string[], project: string | undefined, client?: App): Generator<Mention> {
    for (const token of namesIn(texts)) {
      const id = DOMAIN.test(token) ? this.#longestMatch(token.replace(DOMAIN, "").split(".")) : undefined;
      if (id !== undefined) yield { id, isShortName: false };
      const nested = project !== undefined && token.includes(".") ? idOfShortName(token, project) : "";
      if (this.#ids.has(nested)) yield { id: nested, isShortName: true };
      for (const each of this.#holdersOf(token.replace(/^tasks\./, ""), project, client)) yield { id: each, isShortName: true };
    }
  }

  /** A client with `dockerNames` does not find the services of other networks under the name. */
  #holdersOf(name: string, project: string | undefined, client: App | undefined): string[] {
    const holders = this.#byShortName.get(`${project} ${name}`) ?? [];
    if (client?.dockerNames !== true || client.stableAddresses !== true) return holders.map(({ id }) => id);
    const { links = {} } = client;
    if (Object.hasOwn(links, name)) return this.#ids.has(links[name]!) ? [links[name]!] : [];
    return holders.filter(({ audience }) => isInAudience(client, audience)).map(({ id }) => id);
  }

  /** The name may begin with an index or a port. */
  #longestMatch(labels: readonly string[]): string | undefined {
    return labels.map((_, start) => this.#byFullName.get(labels.slice(start).join("."))).find((id) => id !== undefined);
  }
}
