/** Finds the names of services in the texts of a definition. */
import type { JobSpec } from "../../frameworks/cron/jobs/job.ts";
import type { App } from "../../frameworks/services/definitions/app.ts";
import { parentOf, segmentsOf } from "../../frameworks/services/definitions/ids.ts";
import { idOfShortName, namesIn } from "../../frameworks/services/network/mentions.ts";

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
  readonly #byShortName = new Map<string, string[]>();

  constructor(apps: Iterable<Pick<App, "id" | "aliases">>) {
    for (const { id, aliases = [] } of apps) {
      this.#ids.add(id);
      const labels = segmentsOf(id).toReversed();
      // The second form is that of Mesos-DNS.
      for (const separator of [".", "-"]) this.#byFullName.set(labels.join(separator), id);
      for (const name of new Set([labels[0]!, ...aliases])) {
        const key = `${parentOf(id)} ${name}`;
        this.#byShortName.set(key, [...(this.#byShortName.get(key) ?? []), id]);
      }
    }
  }

  /** `project` is the group whose short names the client resolves, if it has one. */
  *mentionedIn(texts: readonly string[], project: string | undefined): Generator<Mention> {
    for (const token of namesIn(texts)) {
      const id = DOMAIN.test(token) ? this.#longestMatch(token.replace(DOMAIN, "").split(".")) : undefined;
      if (id !== undefined) yield { id, isShortName: false };
      const nested = project !== undefined && token.includes(".") ? idOfShortName(token, project) : "";
      if (this.#ids.has(nested)) yield { id: nested, isShortName: true };
      for (const each of this.#byShortName.get(`${project} ${token.replace(/^tasks\./, "")}`) ?? []) yield { id: each, isShortName: true };
    }
  }

  /** The name may begin with an index or a port. */
  #longestMatch(labels: readonly string[]): string | undefined {
    return labels.map((_, start) => this.#byFullName.get(labels.slice(start).join("."))).find((id) => id !== undefined);
  }
}
