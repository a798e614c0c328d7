/** Host names. A name resolves to one machine (`worker-2`) or to all machines of a group (`worker`). */

/** The IPv4 address of the machine with this number. */
export const addressOf = (machine: number): string => `10.0.${machine >> 8}.${machine & 255}`;

/** The name service of one simulation. Names are case-insensitive. */
export class Dns {
  private readonly records = new Map<string, readonly number[]>();

  /**
   * Makes `name` resolve to these machines. Returns false, and changes nothing, if the name already belongs
   * to other machines.
   */
  register(name: string, machines: readonly number[]): boolean {
    const known = this.resolve(name);
    if (known.length > 0) return known.join() === machines.join();
    this.records.set(name.toLowerCase(), machines);
    return true;
  }

  /** Returns the machines with this name or address, or an empty list. */
  resolve(name: string): readonly number[] {
    return this.records.get(name.toLowerCase()) ?? [];
  }
}
