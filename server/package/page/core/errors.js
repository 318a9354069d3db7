// Reads the errors of the official client and of the server.
import { NoRespondersError, PermissionViolationError } from "@nats-io/nats-core";

export const textOf = (/** @type {unknown} */ error) => error instanceof Error ? error.message : String(error);
export const codeOf = (/** @type {any} */ error) => Number(error?.code);
export const errCodeOf = (/** @type {any} */ error) => Number(error?.errCode);
/** Whether the server has no history of a subject for this user. */
export const lacksHistory = (/** @type {unknown} */ error) =>
  error instanceof PermissionViolationError || error instanceof NoRespondersError || codeOf(error) === 404;
/** The reason that the server has given for refusing a subject, or "". */
export const reasonOf = (/** @type {Error} */ error) => /"\)?: (.*)/.exec(error.message)?.[1] ?? "";
/** Whether the user lacks the permission for `error.subject`. @param {unknown} error @returns {error is PermissionViolationError} */
export const isForbidden = (error) => error instanceof PermissionViolationError && !reasonOf(error);
