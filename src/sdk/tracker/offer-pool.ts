/** The resources that are left of one offer while tasks are placed on it. */
import { assign, freePorts, MAX_PORT, remainderAfter } from "../../core/model/resources/fits.ts";
import { type MesosForm, type ResourceEntry, Resources } from "../../core/model/resources/resources.ts";
import { MesarchError } from "../../util/base/errors.ts";
import { type Offer, type Resource, Value_Type } from "../../wire/gen/mesos/v1/mesos.ts";
import { listOf, objectOf } from "../arguments.ts";
import { completeMessage, type DeepPartial } from "../messages.ts";
import { formOf, isExact, readable } from "../tasks/matching.ts";

/** Validated resources and ports to take from an offer. */
export class ResourceRequest {
  /** Resources that name their role, reservation or volume. */
  readonly exact: Resources;
  readonly general: Resources;
  /** 0 is any port. */
  readonly ports: readonly number[];

  /** Throws "invalid" for a malformed resource or port. */
  constructor(resources: readonly DeepPartial<Resource>[], ports: readonly number[] = []) {
    const all = listOf("resources", resources).map((one, i) => completeMessage<Resource>("mesos.v1.Resource", one, `resources[${i}]`));
    this.ports = listOf("ports", ports);
    const invalidPort = this.ports.findIndex((port) => !Number.isInteger(port) || port < 0 || port > MAX_PORT);
    if (invalidPort >= 0) throw new MesarchError("invalid", `ports[${invalidPort}] must be an integer from 0 to ${MAX_PORT}`);
    const fixed = this.ports.filter((port) => port > 0);
    if (new Set(fixed).size < fixed.length) throw new MesarchError("invalid", "resource 'ports': is given twice with overlapping values");
    this.exact = parse(all.filter(isExact));
    this.general = parse([...all.filter((one) => !isExact(one)), ...portResources(fixed)]);
  }

  /** Equal for requests that fit the same offers. */
  get signature(): string {
    const exact = JSON.stringify(this.exact.toMesos(), (_, value: unknown) => (typeof value === "bigint" ? String(value) : value));
    return `${exact}|${this.general.toString()}|${this.ports.filter((port) => port === 0).length}`;
  }
}

/** A request that fits. Nothing is taken from the pool until `take` is called. */
export interface Allocation {
  readonly resources: readonly Resource[];
  readonly ports: readonly number[];
  /** Call it before the pool's next `match`, or not at all. */
  readonly take: () => void;
}

/**
 *     const pool = new OfferPool(offer);
 *     const found = pool.match(new ResourceRequest([scalarResource("cpus", 1)], [0]));
 *     if (typeof found !== "string") found.take();
 */
export class OfferPool {
  /** The role that the offer is for. */
  readonly role: string | undefined;
  readonly #form: MesosForm;
  readonly #avoidedPorts: ReadonlySet<number>;
  #left: Remainder;
  #nextPort: number;

  /**
   * @param firstPort free ports are assigned upwards from this one, and then from the lowest.
   * @param avoidedPorts are assigned only if a request names them, or no other port is free.
   */
  constructor(offer: Offer, firstPort: number = 0, avoidedPorts: readonly number[] = []) {
    const offered = objectOf("offer", offer).resources;
    this.role = offeredRole(offer);
    this.#form = { ...formOf(offered), allocationRole: this.role };
    this.#left = { resources: readable(offered) };
    this.#nextPort = firstPort;
    this.#avoidedPorts = new Set(avoidedPorts);
  }

  get nextPort(): number {
    return this.#nextPort;
  }

  /**
   * Returns how the request fits, or the name of a resource that is missing.
   *
   * @param executor is taken too, but exactly as given: all tasks of an executor must describe it identically.
   */
  match(request: ResourceRequest, executor?: ResourceRequest): Allocation | string {
    const left = { ...this.#left };
    const missing = executor && takeExact(left, executor.exact.add(executor.general));
    if (missing !== undefined) return missing;
    const taken = takeRequest(left, request);
    if (typeof taken === "string") return taken;
    const count = request.ports.filter((port) => port === 0).length;
    const free = count === 0 ? [] : freePorts(left.resources, this.#nextPort, count, this.#avoidedPorts);
    if (free.length < count) return "ports";
    if (count > 0) taken.push(...(takeGeneral(left, parse(portResources(free))) as Resources).entries);
    const nextPort = count === 0 ? this.#nextPort : free.at(-1)! + 1;
    const ports = request.ports.map((port) => (port > 0 ? port : free.shift()!));
    return {
      resources: Resources.of(taken).toMesos(this.#form),
      ports,
      take: (): void => {
        this.#left = left;
        this.#nextPort = nextPort;
      },
    };
  }
}

export function offeredRole({ allocationInfo, resources }: Offer): string | undefined {
  return allocationInfo?.role ?? resources[0]?.allocationInfo?.role;
}

interface Remainder {
  resources: Resources;
}

/** Returns the name of a resource that is missing, if any. */
function takeExact(left: Remainder, wanted: Resources): string | undefined {
  const rest = remainderAfter(left.resources, wanted);
  if (rest === undefined) return wanted.entries.find((entry) => !left.resources.contains(Resources.of([entry])))!.name;
  left.resources = rest;
  return undefined;
}

function takeRequest(left: Remainder, { exact, general }: ResourceRequest): ResourceEntry[] | string {
  const taken = takeExact(left, exact) ?? takeGeneral(left, general);
  return typeof taken === "string" ? taken : [...exact.entries, ...taken.entries];
}

function takeGeneral(left: Remainder, wanted: Resources): Resources | string {
  const taken = assign(left.resources, wanted);
  if (typeof taken !== "string") left.resources = left.resources.subtract(taken)!;
  return taken;
}

/** Returns one resource for all ports, or none. */
export function portResources(ports: readonly number[]): Resource[] {
  const range = ports.map((port) => ({ begin: BigInt(port), end: BigInt(port) }));
  return range.length === 0 ? [] : [{ name: "ports", type: Value_Type.RANGES, ranges: { range }, reservations: [] }];
}

function parse(resources: readonly Resource[]): Resources {
  const parsed = Resources.fromMesos(resources);
  if (!parsed.ok) throw new MesarchError("invalid", parsed.error);
  return parsed.value;
}
