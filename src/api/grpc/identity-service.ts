/** The gRPC service that issues certificates and tokens. */
import type { Server, UntypedServiceImplementation } from "@grpc/grpc-js";
import { MesarchError } from "../../util/base/errors.ts";
import type { Exchanged, Identities } from "../../core/interfaces/identities.ts";
import type { ServerSecurity } from "../../core/interfaces/server-security.ts";
import {
  ChangeAuthorityRequest,
  ChangeAuthorityRequest_Change as Change,
  CheckHostNameRequest,
  CreateLoginLinkRequest,
  CreateTokenRequest,
  EnrollRequest,
  ExchangeTokenRequest,
  GetHostProtectionRequest,
  GetLoginSettingsRequest,
  IdentityServiceService,
  type IdentityServiceServer,
  JoinMasterRequest,
  LogInRequest,
} from "../../wire/gen/mesarch/v1/identity.ts";
import { callerOrUnauthenticated, requireCaller } from "./authentication.ts";
import { boundedDecode } from "./bounded-decode.ts";
import { methodLimits } from "./limits.ts";
import type { CreateLoginLink } from "./login-link.ts";
import { toStatus } from "./status.ts";

const request = { bytes: 16 * 1024 };
const { enroll, createToken, changeAuthority, createLoginLink, joinMaster, checkHostName, getHostProtection } = IdentityServiceService;
const { getLoginSettings, logIn, exchangeToken } = IdentityServiceService;
const withJwt = { bytes: methodLimits(logIn.path).maxBytes };
const bounded = {
  enroll: { ...enroll, requestDeserialize: boundedDecode(EnrollRequest, request) },
  createToken: { ...createToken, requestDeserialize: boundedDecode(CreateTokenRequest, request) },
  changeAuthority: { ...changeAuthority, requestDeserialize: boundedDecode(ChangeAuthorityRequest, request) },
  createLoginLink: { ...createLoginLink, requestDeserialize: boundedDecode(CreateLoginLinkRequest, request) },
  joinMaster: { ...joinMaster, requestDeserialize: boundedDecode(JoinMasterRequest, request) },
  checkHostName: { ...checkHostName, requestDeserialize: boundedDecode(CheckHostNameRequest, request) },
  getHostProtection: { ...getHostProtection, requestDeserialize: boundedDecode(GetHostProtectionRequest, request) },
  getLoginSettings: { ...getLoginSettings, requestDeserialize: boundedDecode(GetLoginSettingsRequest, request) },
  logIn: { ...logIn, requestDeserialize: boundedDecode(LogInRequest, withJwt) },
  exchangeToken: { ...exchangeToken, requestDeserialize: boundedDecode(ExchangeTokenRequest, withJwt) },
};

const changes = new Map<number, string>(Object.entries(Change).map(([name, change]) => [change, name]));

/** `identities` is undefined if this master has no key file. */
export function serveIdentities(
  server: Server,
  identities: Identities | undefined,
  loginLink: CreateLoginLink,
  audit?: ServerSecurity["audit"],
): void {
  const requireIdentities = (): Identities => {
    if (identities !== undefined) return identities;
    throw new MesarchError("refused", "this cluster issues no certificates or tokens", { remedy: "Start its masters with --authority-key." });
  };
  /** The caller is known only now, so the entry does not go through the audit function of the call. */
  const audited = <T>(call: { getPeer(): string }, what: string, { response, grant, credentialId }: Exchanged<T>): T => {
    audit?.(grant, call.getPeer())(what, { holder: grant.holder, credential: credentialId, project: grant.project?.id }, 200);
    return response;
  };
  const service: IdentityServiceServer = {
    enroll: (call, callback) => {
      const host = call
        .getPeer()
        .replace(/:\d+$/, "")
        .replace(/^::ffff:/, "");
      respondWith(async () => {
        const caller = requireCaller(call);
        const response = await requireIdentities().enroll(caller, call.request.request, host);
        caller.audit?.("enroll", undefined, 200);
        return response;
      }, callback);
    },
    createToken: (call, callback) => {
      respondWith(async () => {
        const caller = requireCaller(call);
        const token = await requireIdentities().createToken(caller, call.request.grant, call.request.lifeMs);
        caller.audit?.("create token", call.request, 200);
        return { token };
      }, callback);
    },
    getLoginSettings: (_call, callback) => {
      respondWith(async () => requireIdentities().loginSettings(), callback);
    },
    logIn: (call, callback) => {
      respondWith(async () => audited(call, "log in", await requireIdentities().logIn(callerOrUnauthenticated(call), call.request)), callback);
    },
    exchangeToken: (call, callback) => {
      respondWith(async () => {
        const exchanged = await requireIdentities().exchangeToken(callerOrUnauthenticated(call), call.request);
        return audited(call, "exchange token", exchanged);
      }, callback);
    },
    createLoginLink: (call, callback) => {
      respondWith(async () => loginLink(requireCaller(call), call.metadata.get("authorization")[0]?.toString()), callback);
    },
    changeAuthority: (call, callback) => {
      respondWith(async () => {
        const caller = requireCaller(call);
        await requireIdentities().change(caller, call.request.change, call.request.force);
        caller.audit?.("change authority", { change: changes.get(call.request.change), ...(call.request.force === true && { force: true }) }, 200);
        return {};
      }, callback);
    },
    checkHostName: (call, callback) => {
      respondWith(async () => {
        const caller = requireCaller(call);
        return { addresses: await requireIdentities().checkHostName(caller) };
      }, callback);
    },
    getHostProtection: (call, callback) => {
      respondWith(async () => requireIdentities().hostProtection(requireCaller(call)), callback);
    },
    joinMaster: (call, callback) => {
      respondWith(async () => {
        const caller = requireCaller(call);
        const response = await requireIdentities().joinMaster(caller);
        caller.audit?.("join master", { token: caller.credential?.id }, 200);
        return response;
      }, callback);
    },
  };
  server.addService(bounded, service as unknown as UntypedServiceImplementation);
}

function respondWith<T>(handle: () => Promise<T>, callback: (error: ReturnType<typeof toStatus> | null, value?: T) => void): void {
  handle().then(
    (value) => callback(null, value),
    (error: unknown) => callback(toStatus(error)),
  );
}
