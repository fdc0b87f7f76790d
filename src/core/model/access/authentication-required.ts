/** The error for an unauthenticated caller when authentication is required. */
export const AUTHENTICATION_REQUIRED = Object.freeze({
  message: "this cluster requires authentication: present a certificate, a token or a password",
  remedy: "Log in with mesarch login, or specify your identity file with --identity.",
});
