/** The dates, in ISO 8601, of a certificate that the cluster's CA has signed for this address, but that is not valid now. */
export interface WrongDate {
  readonly is: "expired" | "not-yet-valid";
  readonly from: string;
  readonly until: string;
}

/** Describes such a certificate. The text does not change with the time. */
export const wrongDateText = ({ from, is, until }: WrongDate): string =>
  `a certificate of the cluster's CA that ${is === "expired" ? "has expired" : "is not valid yet"} by Lightsout's clock (valid from ${from} to ${until})`;

/** Talos dates its certificate by its own clock, and renews it in time, so one of the two clocks is wrong. */
export const wrongDateRemedy =
  "Check the date on Lightsout's host. If it is right, the machine's clock is wrong: check that it reaches its time servers (NTP, UDP port 123), and check its clock battery";
