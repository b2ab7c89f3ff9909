/** The words that a BMC's messages may keep: those that the drivers look for, and those that make an event or an error readable. */
const vocabulary: ReadonlySet<string> = new Set(
  `a abort aborted ac accepted acpi action activate activation active adapter after allowed already an and applied apply are armed array
  assert asserted at attempt available await battery bay be because been before being bios blade bmc board boot booted booting bus busy but
  button by c cable can cancel canceled cancelled cannot card change changed chassis cleared closed cold command complete completed config
  configuration configure conflict consumed consumption control controller converter correctable corrected could cover cpu critical current
  currently cycle cycled data dc de deassert deasserted degraded delay denied detected device dimm disabled disk does down download
  downloaded drive due during ecc enabled entry error event exceeded export fail failed failure fan fatal fault firmware flash flashing
  for force forced found from full fully g general good gpu graceful hard hardware has have high hood host hours idle idrac ilo image import
  in initiated input install installed insufficient internal interrupt into intruder intrusion invalid is issued it job later led license
  light limit list log logging loss lost low lower machine mains management manager memory missing mode module network new next nic nmi no
  node none normal not now occurred of off ok on once only open opened operating operation or os out output over override parameter paused
  pci pending percent perform performed physical please policy port post power powered powering present pressed prior privilege processor
  progress property protection ps psu push pwr queued re read reading ready rearmed reason reboot rebooted recover recovered recovery
  redfish redundancy redundant removed replaced request requested required reset resetting resource restart restarted restore restored
  result retry return returned running s schedule scheduled security self sensor server service set setting settings shut shutdown
  shutting since sled slot soft standby start started starting state status stop stopped success successful successfully supplies supply
  supported switch switched sys system systems task temperature test than that the thermal this threshold time timeout timer to total
  transition try turn turned turning type uefi unable unavailable uncorrectable unit unknown unsupported until up update updated updating
  upper utility valid value verify voltage waiting warm warning was watchdog watt watts were when which while will with working xcc`.split(
    /\s+/,
  ),
);

export const isCommonWord = (word: string): boolean => vocabulary.has(word.toLowerCase());

/** Whether a token such as `PSU1`, `PoweredOn` or `S0/G0` is made of common words. Each may end in one digit. */
function isCommon(token: string): boolean {
  const parts = token.split(/[/_-]|(?<=[a-z]{2})(?=[A-Z])|(?<=[A-Z]{2})(?=[A-Z][a-z])/);
  return isCommonWord(token) || parts.every((part) => isCommonWord(part.replace(/(?<=[a-z])\d$/i, "")));
}

/**
 * Replaces every word of a free text that is not in the vocabulary with `_`. A message may name people, hosts and parts that nothing else
 * mentions, so no list of private values could be complete.
 */
export function keepCommonWords(text: string): string {
  return text.replace(/\S+/g, (token) => {
    const [, before = "", core = "", after = ""] = /^([("'[]{0,2})(.{1,60}?)([)"'\].,:;!]{0,3})$/.exec(token) ?? [];
    const stays = isCommon(core) || /^(\d|\/|-|0x[0-9a-f]{6})$/i.test(core);
    return `${before}${stays ? core : "_"}${after}`;
  });
}
