import { type Command, nothing } from "../message.ts";

/** From Get Chassis Status (IPMI 2.0 §28.2). */
export interface ChassisStatus {
  readonly on: boolean;
  readonly fault: boolean;
  /** The last power event was a loss of AC power. */
  readonly acLost: boolean;
  /** The bytes as the BMC gave them, hex. */
  readonly raw: string;
}

/** Reads whether the chassis is on. */
export const getChassisStatus: Command<ChassisStatus> = {
  name: "Get Chassis Status",
  netFn: 0x00,
  cmd: 0x01,
  data: Buffer.alloc(0),
  parse(data) {
    if (data.length < 3) return undefined;
    const current = data.readUInt8(0);
    return {
      on: (current & 0x01) !== 0,
      fault: (current & 0x1a) !== 0,
      acLost: (data.readUInt8(1) & 0x01) !== 0,
      raw: data.subarray(0, 4).toString("hex"),
    };
  },
};

/** Chassis Control values (IPMI 2.0 §28.3). */
export const controls = { off: 0, on: 1, reset: 3, soft: 5 } as const;

/** Requests a power change. The BMC responds before the change happens. */
export const chassisControl = (what: keyof typeof controls): Command<true> => ({
  name: `Chassis Control ${what}`,
  netFn: 0x00,
  cmd: 0x02,
  data: Buffer.from([controls[what]]),
  parse: nothing,
});

/**
 * Blinks the locator light.
 *
 * @param seconds at most 255; 0 stops the blinking
 */
export const chassisIdentify = (seconds: number): Command<true> => ({
  name: "Chassis Identify",
  netFn: 0x00,
  cmd: 0x04,
  data: Buffer.from([Math.min(255, Math.max(0, Math.round(seconds)))]),
  parse: nothing,
});

const groupExtension = 0xdc;

/** Current power draw in watts (DCMI 1.5 §6.6.1). BMCs without DCMI respond with C1. `undefined` while no measurement is active. */
export const getPowerReading: Command<{ watts: number | undefined }> = {
  name: "DCMI Get Power Reading",
  netFn: 0x2c,
  cmd: 0x02,
  data: Buffer.from([groupExtension, 0x01, 0x00, 0x00]),
  parse(data) {
    if (data.length < 18 || data[0] !== groupExtension) return undefined;
    return { watts: (data.readUInt8(17) & 0x40) === 0 ? undefined : data.readUInt16LE(1) };
  },
};
