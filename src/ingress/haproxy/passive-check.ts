/**
 * The options with which HAProxy itself notices a dead instance. Two failed connection attempts in a row take a server out, whereas resets
 * and error responses do not count. It is then tried every second until it accepts a connection.
 * A healthy server is checked once soon after the worker's start (`max-spread-checks`), and then once a day.
 */
export const PASSIVE_CHECK = "check observe layer4 error-limit 2 on-error mark-down inter 24h fastinter 1s downinter 1s rise 1 fall 1";
