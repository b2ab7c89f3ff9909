/** How long before the end of a login or a certificate a person is told. */
export const expiresSoonMs = 30 * 86_400_000;
