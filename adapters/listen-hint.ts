/** What to do if Lightsout cannot listen on an address. `key` is the configuration key that sets the address. */
export function listenHint(code: string | undefined, key: string): string {
  if (code === "EADDRINUSE") return `Another program is using the port: stop it, or choose another port in ${key}`;
  if (code === "EACCES") return `Ports below 1024 need extra privileges: choose another in ${key}`;
  if (code === "EADDRNOTAVAIL")
    return `This host has no such address: correct ${key}. For a virtual IP, set the sysctl net.ipv4.ip_nonlocal_bind=1 (net.ipv6 for IPv6)`;
  return `Correct ${key}`;
}
