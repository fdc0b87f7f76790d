/** The OpenTelemetry resource that describes this process. Loaded only when a signal is exported. */
import {
  defaultResource,
  detectResources,
  hostDetector,
  osDetector,
  processDetector,
  resourceFromAttributes,
  type Resource,
  type ResourceDetector,
} from "@opentelemetry/resources";

import { delay } from "../util/async/abort.ts";
import type { Identity } from "./identity.ts";
import { parseKeyValueList } from "./key-value-list.ts";

/** Logs and spans wait only this long for the cluster's id, because they show why a process cannot reach its cluster. */
const CLUSTER_MS = 10_000;
const NAMESPACE = "service.namespace";

export interface ProcessResource {
  /** It gains the cluster's id whenever that becomes known. */
  readonly resource: Resource;
  /** Resolves when the resource has its final attributes. */
  readonly identified: Promise<void>;
}

/** Our attributes; OTEL_RESOURCE_ATTRIBUTES and OTEL_SERVICE_NAME win over them. */
export function createResource(identity: Identity, stopping: AbortSignal): ProcessResource {
  const configured = configuredAttributes(process.env);
  const identified = NAMESPACE in configured ? Promise.resolve() : identity.complete;
  const detected = defaultResource().merge(detectResources({ detectors: [hostDetector, osDetector, withoutCommandLine(processDetector)] }));
  const current = (): Resource => resourceFromAttributes({ ...detected.attributes, ...identity.attributes, ...configured });
  let isPending = true;
  const settled = (async () => {
    await detected.waitForAsyncAttributes?.();
    await Promise.race([identified, delay(CLUSTER_MS, stopping).catch(() => {})]);
    isPending = false;
  })();
  // The SDK's own resources cannot change after their first export.
  const resource: Resource = {
    get attributes() {
      return current().attributes;
    },
    get asyncAttributesPending() {
      return isPending;
    },
    waitForAsyncAttributes: () => settled,
    getRawAttributes: () => current().getRawAttributes(),
    merge: (other) => current().merge(other),
  };
  return { resource, identified };
}

/** The SDK's own detector silently drops all attributes if one is invalid. */
function configuredAttributes({ OTEL_RESOURCE_ATTRIBUTES: list = "", OTEL_SERVICE_NAME: name }: NodeJS.ProcessEnv): Record<string, string> {
  return { ...parseKeyValueList(list).pairs, ...(name && { "service.name": name }) };
}

/** Omits the command line, which is long and may contain secrets. */
function withoutCommandLine(detector: ResourceDetector): ResourceDetector {
  return {
    detect(configuration) {
      const { attributes = {} } = detector.detect(configuration);
      return { attributes: Object.fromEntries(Object.entries(attributes).filter(([name]) => !name.startsWith("process.command"))) };
    },
  };
}
