/** What is told to those who should say who they are, and do not. */
export const NAMELESS = Object.freeze({
  message: "this cluster requires authentication: present a certificate, a token or a password",
  remedy: "Log in with mesarch login, or specify your identity file with --identity.",
});
