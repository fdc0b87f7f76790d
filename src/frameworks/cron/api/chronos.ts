/** Chronos' REST API. Version 2 serves it below /scheduler, and version 3 below /v1/scheduler. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { type ApiResponse, MesarchError } from "../../../sdk/index.ts";
import { json, jsonList, type RouteHandler, type Routes } from "../../common/routes.ts";
import type { JobView } from "../machine/views.ts";
import { type ApiContext, applyAs, commandAs, runAs, visibleJob, visibleJobs } from "./access.ts";
import { chronosJob, histogramOf, statsOf, summaryOf } from "./chronos-json.ts";
import { detailsOf } from "./native.ts";

const NO_CONTENT: ApiResponse = { status: 204 };
const JOBS_PER_PART = 500;
const MAX_WARNING_HEADERS = 10;

/** A response without a body can carry warnings only in headers. */
const putJob: RouteHandler<ApiContext> = async (context, request) => {
  const { name, warnings } = await applyAs(context, request);
  if (warnings.length === 0) return NO_CONTENT;
  context.log.warn("a job was accepted with warnings", { job: name, warnings: warnings.slice(0, MAX_WARNING_HEADERS) });
  const warning = warnings.slice(0, MAX_WARNING_HEADERS).map((text) => `299 - ${JSON.stringify(text.replace(/[^ -~]/g, "?"))}`);
  return { ...NO_CONTENT, headers: { warning: warning.join(", ") } };
};

const unsupported =
  (what: string, remedy: string): RouteHandler<ApiContext> =>
  () =>
    json({ message: `${what} is not supported`, code: "invalid", remedy }, 501);

const routes: Routes<ApiContext> = {
  "POST /iso8601": putJob,
  "PUT /iso8601": putJob,
  "POST /dependency": putJob,
  "PUT /dependency": putJob,
  "GET /jobs": async (context, { user }) => jsonList((await visibleJobs(context, user)).values().map(chronosJob)),
  "GET /jobs/summary": async (context, { user }) => jsonList((await visibleJobs(context, user)).values().map(summaryOf), '{"jobs":', "}"),
  "GET /jobs/search": async (context, { user, query }) => jsonList(search(await visibleJobs(context, user), query).map(chronosJob)),
  "GET /job/stat/:name": async (context, { user }, name) => json(statsOf(await detailsOf(context, user, await visibleJob(context, user, name)))),
  "GET /job/:name": async (context, { user }, name) => json(chronosJob(await visibleJob(context, user, name))),
  "PUT /job/:name": (context, request, name) => runAs(context, request, name).then(() => NO_CONTENT),
  "PUT /job/success/:name": async (context, { user }, name) => {
    await commandAs(context, user, "change", name, () => context.cron.markSucceeded(name));
    return json({ message: `marked job ${name} as successful` });
  },
  "DELETE /job/:name": (context, { user }, name) => commandAs(context, user, "stop", name, () => context.cron.remove(name)).then(() => NO_CONTENT),
  "DELETE /task/kill/:name": (context, { user }, name) =>
    commandAs(context, user, "stop", name, () => context.cron.kill(name)).then(() => NO_CONTENT),
  "GET /stats/:statistic": async (context, { user }, statistic) => {
    const known = Object.keys(histogramOf({ durations: [], successCount: 0 }));
    if (!known.includes(statistic)) throw new MesarchError("invalid", "there is no such statistic", { remedy: `Use one of ${known.join(", ")}.` });
    const jobs = await visibleJobs(context, user);
    return jsonList(jobs.values().map((job) => ({ jobNameLabel: job.name, time: histogramOf(job)[statistic]! / 1_000 })));
  },
  "GET /graph/csv": async (context, { user }) => {
    const node = ({ name, status, state }: ReturnType<typeof summaryOf>): string => `node,${name},${status},${state}\n`;
    return graph(await visibleJobs(context, user), { node: (job) => node(summaryOf(job)), link: (parent, child) => `link,${parent},${child}\n` });
  },
  "GET /graph/dot": async (context, { user }) => {
    const link = (parent: string, child: string): string => `  "${parent}" -> "${child}";\n`;
    return graph(await visibleJobs(context, user), { before: "digraph G {\n", node: ({ name }) => `  "${name}";\n`, link, after: "}\n" });
  },
  "GET /leader": ({ url }) => json({ leader: new URL(url).host }),
  "PUT /task/:id": unsupported("reporting the end of an asynchronous task", "Let the command exit when its work is done."),
  "POST /job/:name/task/:id/progress": unsupported("reporting progress", "Write it to the task's output."),
};

export const chronosRoutes: Routes<ApiContext> = Object.fromEntries(
  Object.entries(routes).flatMap(([key, handler]) =>
    ["/scheduler", "/v1/scheduler"].map((prefix) => [key.replace(" ", ` ${prefix}`), withChronosStatus(handler)]),
  ),
);

/** Chronos answers 400 for a job that does not exist. */
function withChronosStatus(handler: RouteHandler<ApiContext>): RouteHandler<ApiContext> {
  return async (...parameters) => {
    try {
      return await handler(...parameters);
    } catch (error) {
      if (error instanceof MesarchError && error.code === "not_found") return json({ message: error.message, code: error.code }, 400);
      throw error;
    }
  };
}

/** Matches parts of names and commands, ignoring case. As in Chronos, it returns 10 jobs by default. */
function search(jobs: readonly JobView[], query: URLSearchParams): IteratorObject<JobView> {
  const has = (parameter: string, ...texts: string[]): boolean => {
    const wanted = query.get(parameter)?.toLowerCase();
    return !wanted || texts.some((text) => text.toLowerCase().includes(wanted));
  };
  const number = (parameter: string, absent: number): number => {
    const text = query.get(parameter) || String(absent);
    if (!/^\d{1,9}$/.test(text)) throw new MesarchError("invalid", `the parameter ${parameter} must be a whole number`);
    return Number(text);
  };
  const matches = ({ name, spec: { command } }: JobView): boolean => has("name", name) && has("command", command) && has("any", name, command);
  return jobs.values().filter(matches).drop(number("offset", 0)).take(number("limit", 10));
}

interface GraphFormat {
  readonly before?: string;
  readonly node: (job: JobView) => string;
  readonly link: (parent: string, child: string) => string;
  readonly after?: string;
}

function graph(jobs: readonly JobView[], { before = "", node, link, after = "" }: GraphFormat): ApiResponse {
  const links = ({ name, spec: { parents = [] } }: JobView): string => parents.map((parent) => link(parent, name)).join("");
  async function* parts(): AsyncGenerator<string> {
    yield before;
    for (const linesOf of [node, links]) {
      for (let at = 0; at < jobs.length; at += JOBS_PER_PART)
        yield await nextTurn(
          jobs
            .slice(at, at + JOBS_PER_PART)
            .map(linesOf)
            .join(""),
        );
    }
    yield after;
  }
  return { status: 200, headers: { "content-type": "text/plain; charset=utf-8" }, body: parts() };
}
