/** Tests whether full-size packets reach a port of another host. */
import type { LinkPort, LinkTarget } from "../../wire/gen/mesarch/v1/links.ts";
import type { PortOutcome } from "../model/network/links.ts";

/** Never rejects, and ends within a few seconds. */
export type ProbePort = (target: LinkTarget, port: LinkPort) => Promise<PortOutcome>;
