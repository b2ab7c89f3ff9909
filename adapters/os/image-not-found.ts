import { DeviceError } from "#events";

/** The registry has answered that it does not have an image. Neither a retry nor another machine would get that image. */
export class ImageNotFoundError extends DeviceError {
  constructor(machine: string, message: string, operation = "image pull") {
    super("LO_TALOS_REFUSED", { target: machine, operation, effect: "none" }, message);
  }
}
