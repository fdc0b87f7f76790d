import test from "ava";
import * as fc from "fast-check";
import { conversionOf, inverseOf } from "../../../../src/core/model/resources/conversions.ts";
import { type ResourceEntry, isVolume, withValue, withoutVolume } from "../../../../src/core/model/resources/resource-entries.ts";
import { isDynamicallyReserved } from "../../../../src/core/model/resources/resource-traits.ts";
import { Resources } from "../../../../src/core/model/resources/resources.ts";
import { type Offer_Operation, Offer_Operation_Type as Type } from "../../../../src/wire/gen/mesos/v1/mesos.ts";
import { runs } from "../../../support/property-runs.ts";
import { conversion, create, destroy, grow, having, parsed, reserve, reserved, shrink, unreserve, valueOf, volume } from "./messages.ts";

const REPORTED = parsed("cpus:8;cpus(a):4;ports:[1-4];tapes:{x,y};disk:64;disk(a):64;disk[path /p]:64;disk(a)[mount /m]:32");

/** Returns an operation on a part of the entry, and the operation that undoes it. The first may be invalid. */
function operationsOn(entry: ResourceEntry, kind: number, number: number): [Offer_Operation, Offer_Operation] {
  const whole = Resources.of([entry]);
  const part =
    entry.kind === "scalar" && entry.traits?.indivisible !== true ? Resources.of([withValue(entry, Math.min(entry.value, number * 1000))]) : whole;
  if (isVolume(entry)) {
    const resized = (change: number): Resources => Resources.of([withValue(entry, entry.value + change * 1000)]);
    const disk = Resources.of([withoutVolume(withValue(entry, number * 1000))]);
    if (kind === 0) return [destroy(whole), create(whole)];
    return kind === 1 ? [grow(whole, disk), shrink(resized(number), number)] : [shrink(whole, number), grow(resized(-number), disk)];
  }
  if (kind === 0 && isDynamicallyReserved(entry)) return [unreserve(part), reserve(part)];
  if (kind === 1 && entry.name === "disk") {
    const created = volume(part, `v${number}`, number === 1);
    return [create(created), destroy(created)];
  }
  const target = reserved(part, entry.role === "*" ? "a" : `${entry.role}/b`, { principal: "p", labels: [{ key: "n", value: String(number % 2) }] });
  return [reserve(target), unreserve(target)];
}

test("every conversion preserves quantities, and another operation undoes it", async (t) => {
  const applied = new Set<number | undefined>();
  const steps = fc.array(fc.tuple(fc.nat(), fc.nat(2), fc.integer({ min: 1, max: 6 })), { minLength: 20, maxLength: 60 });
  const property = fc.property(steps, (choices) => {
    let total = REPORTED;
    for (const [pick, kind, number] of choices) {
      const [operation, undo] = operationsOn(total.entries[pick % total.entries.length]!, kind, number);
      const checked = conversionOf(operation);
      const next = checked.ok ? total.apply(checked.value) : checked;
      if (!checked.ok || !next.ok) continue;
      applied.add(operation.type);
      t.is(next.value.asReported().toString(), REPORTED.toString());
      t.true(valueOf(next.value.apply(inverseOf(checked.value))).equals(total));
      t.true(valueOf(next.value.apply(conversion(undo))).equals(total));
      t.not(next.value.toString(), total.toString());
      total = next.value;
    }
    const dynamic = total.dynamic();
    t.true(valueOf(REPORTED.apply({ consumed: dynamic.asReported(), converted: dynamic })).equals(total));
    for (const reservations of ["role", "refined", "both"] as const)
      t.deepEqual(valueOf(Resources.fromMesos(total.toMesos({ reservations }))), total);
  });
  await fc.assert(property, runs(100));
  t.is(applied.size, 6);
});

const data = volume("disk(a):10", "data");
const cpus = reserved("cpus:1", "a");
for (const [what, operation, error] of [
  ["a launch", { type: Type.LAUNCH }, /^'type' must be RESERVE/],
  ["an empty reservation", { type: Type.RESERVE }, /^'reserve.resources' must not be empty/],
  ["a static reservation", reserve(parsed("cpus(a):1")), /^'reserve.resources': cpus\(a\):1 has no dynamic reservation/],
  ["one port for two roles", reserve(reserved("ports:[1-2]", "a").add(reserved("ports:[2-3]", "b"))), /^'reserve.resources': .* twice/],
  ["a source of another size", reserve(cpus, reserved("cpus:2", "b")), /^'reserve.source' and 'reserve.resources' may differ only/],
  ["a source with a static reservation", reserve(cpus, parsed("cpus(b):1")), /^'reserve.source' and 'reserve.resources' may differ only/],
  ["unreserving a volume", unreserve(volume(reserved("disk:1", "a"), "v")), /^'unreserve.resources': .* destroy the volume first/],
  ["creating plain disk", create(parsed("disk(a):1")), /^'create.volumes': .* 'disk.persistence' is not set/],
  ["a read-only volume", create(having("disk(a):1", { volume: { id: "v", containerPath: "d", mode: "ro" } })), /'disk.volume.mode' RW/],
  [
    "two volumes on one MOUNT disk",
    create(volume("disk(a)[mount /m]:32", "v").add(volume("disk(a)[mount /m]:32", "w"))),
    /^'create.volumes': .* twice/,
  ],
  ["growing by another disk", grow(data, parsed("disk(a)[path /p]:1")), /^'grow_volume.addition'/],
  ["growing a shared volume", grow(volume("disk(a):1", "v", true), parsed("disk(a):1")), /^'grow_volume.volume': .* is shared/],
  ["shrinking a MOUNT disk", shrink(volume("disk(a)[mount /m]:32", "v"), 1), /^'shrink_volume.volume': .* MOUNT/],
  ["shrinking to nothing", shrink(data, 10), /^'shrink_volume.subtract' must be above zero and below/],
  ["shrinking by a negative size", shrink(data, -1), /^'shrink_volume.subtract': -1 is negative/],
] as const) {
  test(`an invalid operation is refused with its field: ${what}`, (t) => {
    const checked = conversionOf(operation);
    t.regex(checked.ok ? "accepted" : checked.error, error);
  });
}

test("a reservation with a source moves to another role", (t) => {
  const moved = reserved("cpus:1", "b");
  t.deepEqual(valueOf(cpus.apply(conversion(reserve(moved, cpus)))), moved);
});

test("a volume id is unique per role, whatever the disk", (t) => {
  const total = valueOf(parsed("disk(a):20;disk(b):10;disk(a)[path /p]:10").apply(conversion(create(data))));
  t.deepEqual(total.apply(conversion(create(volume("disk(a)[path /p]:5", "data")))), {
    ok: false,
    error: "'disk.persistence.id': role 'a' already has a volume 'data'",
  });
  t.is(valueOf(total.apply(conversion(create(volume("disk(b):5", "data"))))).volumes().length, 2);
});

test("a part of a MOUNT disk cannot be reserved", (t) => {
  const disk = parsed("disk[mount /m]:32");
  t.deepEqual(disk.apply(conversion(reserve(reserved("disk[mount /m]:16", "a")))), { ok: false, error: 'disk[mount "/m"]:16 is not available' });
  t.true(disk.apply(conversion(reserve(reserved(disk, "a")))).ok);
});

test("an agent's resources are not divided into more than 256 entries", (t) => {
  let total = parsed("cpus:300");
  for (let i = 0; i < 255; i++) total = valueOf(total.apply(conversion(reserve(reserved("cpus:1", `r${i}`)))));
  t.like(total.apply(conversion(reserve(cpus))), { error: "an agent can have at most 256 distinct resources, reservations and volumes" });
});
