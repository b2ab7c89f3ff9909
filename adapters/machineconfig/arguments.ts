/** The text that replaces a hidden value. */
export const hidden = "(hidden)";

/** Paths of command lines, in which any word may be a secret. */
const commandLine = /(^|[. ])(args|command|entrypoint|extraArgs)$/;
/** Paths of lists with items such as `name` and `name=value`: arguments of the kernel, of modules and of mounts. */
const settingList = /(^|[. ])(extraKernelArgs|parameters|options|mountOptions)$/;
/** Paths of the values in a map of flags. */
const flagValue = /(?:^|[. ])(?:extraArgs|options|volumeAttributes)\.(\S.*)$/s;

/** One dash is followed by one letter only, because `-pword` is a flag with its value. */
const flag = /^(--[a-z][a-z\d._-]*|-[a-zA-Z])(?:=(.*))?$/s;
const setting = /^(-?[a-z_.]+$|[a-zA-Z][\w.-]*(?==[^=]))(?:=(.*))?$/s;

/**
 * Hides the values of free-form arguments, and keeps their names. No list of names could say which of them are secret. Applying it to its
 * own result changes nothing.
 *
 * @param path the keys that lead to `value`, joined by dots
 */
export function withoutArguments(value: unknown, path: string): unknown {
  if (Array.isArray(value)) return value.map((item) => withoutArguments(item, path));
  if (value === null || value === undefined) return value;
  if (typeof value === "object" && [Object.prototype, null].includes(Object.getPrototypeOf(value))) {
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, withoutArguments(item, `${path}.${key}`)]));
  }
  const name = flagValue.exec(path)?.[1];
  if (name !== undefined) return isHarmless(name, String(value)) ? value : hidden;
  if (commandLine.test(path)) return nameOnly(String(value), flag);
  return settingList.test(path) ? nameOnly(String(value), setting) : value;
}

function nameOnly(argument: string, form: RegExp): string {
  const [, name, value = ""] = form.exec(argument) ?? [];
  if (name === undefined) return hidden;
  return isHarmless(name, value) ? argument : `${name}=${hidden}`;
}

/** Switches and small quantities stay visible, so that a person can approve `max-pods: 250`. */
const isHarmless = (name: string, value: string): boolean =>
  value === "" || (/^(true|false|on|off|\d{1,4}(ms|[smh%]|[KMG]i?)?)$/.test(value) && !/pass|pin|pw|secret|token|key/i.test(name));
