/**
 * A kernel of one sector and some: the smallest image that iPXE takes for Linux (boot protocol 2.6). It prints its command line on the
 * serial port and stops the machine by QEMU's exit port.
 */
export function tinyKernel(): Buffer {
  const image = Buffer.alloc(1024 + 512);
  image[0x1f1] = 1; // One setup sector behind the boot sector.
  image.writeUInt16LE(0xaa55, 0x1fe);
  image.write("HdrS", 0x202);
  image.writeUInt16LE(0x0206, 0x206);
  image[0x211] = 1; // Loaded high.
  image.writeUInt32LE(0x100000, 0x214);
  image.writeUInt32LE(0x7fffffff, 0x22c);
  image.writeUInt32LE(2047, 0x238);
  // 0x200: jmp to 0x240, where real-mode code starts; iPXE enters at setup + 0x200 with the segment in DS.
  image.set([0xeb, 0x3e], 0x200);
  const code = [
    ...[0x66, 0x8b, 0x36, 0x28, 0x02], // mov esi, [0x228]: the linear address of the command line
    ...[0x8c, 0xd8], // mov ax, ds
    ...[0x66, 0x0f, 0xb7, 0xc0], // movzx eax, ax
    ...[0x66, 0xc1, 0xe0, 0x04], // shl eax, 4
    ...[0x66, 0x29, 0xc6], // sub esi, eax
    ...[0xba, 0xf8, 0x03], // mov dx, 0x3f8
    ...[0xac], // lodsb
    ...[0x84, 0xc0], // test al, al
    ...[0x74, 0x03], // jz to the end
    ...[0xee], // out dx, al
    ...[0xeb, 0xf8], // jmp back to lodsb
    ...[0xba, 0x01, 0x05], // mov dx, 0x501
    ...[0xee], // out dx, al: QEMU ends
    ...[0xf4], // hlt
  ];
  image.set(code, 0x240);
  return image;
}

/** A disk whose boot sector says so on the serial port and stops the machine, where that has QEMU's exit port. */
export function bootDisk(): Buffer {
  const image = Buffer.alloc(1024 * 1024);
  const words = Buffer.from("LOCAL-DISK-BOOT\0");
  const code = [
    ...[0x31, 0xc0, 0x8e, 0xd8], // ds = 0
    ...[0xbe, 0x40, 0x7c], // mov si, 0x7c40
    ...[0xba, 0xf8, 0x03],
    ...[0xac, 0x84, 0xc0, 0x74, 0x03, 0xee, 0xeb, 0xf8],
    ...[0xba, 0x01, 0x05, 0xee, 0xf4, 0xeb, 0xfd], // QEMU ends; without its exit port the machine halts and stays on
  ];
  image.set(code, 0);
  image.set(words, 0x40);
  image.writeUInt16LE(0xaa55, 510);
  return image;
}

/** An x86-64 UEFI program that prints `text`, or else its command line, on the serial port, and stops the machine. */
export function efiProgram(text?: string): Buffer {
  const image = Buffer.alloc(0x2000);
  image.write("MZ");
  image.write("PE", 0x40);
  image.write(".text", 0x148);
  const fields = [
    [0x3c, 0x40], // Where the PE header is.
    [0x44, 0x0001_8664], // x86-64, one section.
    [0x54, 0x0022_00f0], // The size of the optional header; executable.
    [0x58, 0x20b], // PE32+.
    ...[0x68, 0x78, 0x7c, 0x94].map((at) => [at, 0x1000]), // Entry point, both alignments, size of the headers.
    [0x90, image.length],
    [0x9c, 10], // An EFI application.
    [0xc4, 16], // Data directories, all empty.
    ...[0x150, 0x154, 0x158, 0x15c].map((at) => [at, 0x1000]), // The section's size and place, in memory and in the file.
    [0x16c, 0x6000_0020], // It is code.
  ];
  for (const [at, value] of fields) image.writeUInt32LE(value, at);
  const findCommandLine = [
    ...[0x48, 0x83, 0xec, 0x38], // sub rsp, 0x38
    ...[0x48, 0x8b, 0x42, 0x60], // mov rax, [rdx + BootServices]
    ...[0x48, 0x89, 0xf2], // mov rdx, rsi
    ...[0x4c, 0x8d, 0x44, 0x24, 0x28], // lea r8, [rsp + 0x28]
    ...[0xff, 0x90, 0x98, 0, 0, 0], // call [rax + HandleProtocol]
    ...[0x48, 0x8b, 0x44, 0x24, 0x28], // mov rax, [rsp + 0x28]
    ...[0x48, 0x8b, 0x70, 0x38], // mov rsi, [rax + LoadOptions]
  ];
  const code = [
    ...[0x48, 0x8d, 0x35, 0xf9, 0, 0, 0], // lea rsi, the data at 0x1100
    ...(text === undefined ? findCommandLine : []),
    ...[0x66, 0xba, 0xf8, 0x03], // mov dx, 0x3f8
    ...[0x66, 0xad, 0x84, 0xc0, 0x74, 0x03, 0xee, 0xeb, 0xf7], // print UTF-16 up to its end
    ...[0x66, 0xba, 0x01, 0x05, 0xee, 0xf4], // QEMU ends
  ];
  const loadedImageProtocol = Buffer.from("a1311b5b6295d2118e3f00a0c969723b", "hex");
  image.set(code, 0x1000);
  image.set(text === undefined ? loadedImageProtocol : Buffer.from(text, "utf16le"), 0x1100);
  return image;
}
