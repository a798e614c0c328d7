/**
 * The properties that one process has on objects which the whole thread shares, such as the global object.
 */

interface Replaced {
  readonly holder: object;
  readonly key: PropertyKey;
  /** The version that is not in place: the thread's during the process's turns, and otherwise its own. */
  other: PropertyDescriptor | undefined;
}

export class OwnProperties {
  private readonly replaced: Replaced[] = [];
  private isInPlace = false;

  /**
   * Defines a property that only this process's turns see, or hides one from them. If it has its own version
   * already, it keeps that.
   */
  set(holder: object, key: PropertyKey, descriptor: PropertyDescriptor | undefined): void {
    if (this.replaced.some((each) => each.holder === holder && each.key === key)) return;
    const added = { holder, key, other: descriptor && { ...descriptor, configurable: true } };
    this.replaced.push(added);
    if (this.isInPlace) exchange(added);
  }

  /** Call it when the process's code starts to run, and when it stops. */
  swap(): void {
    this.isInPlace = !this.isInPlace;
    this.replaced.forEach(exchange);
  }
}

function exchange(property: Replaced): void {
  const { holder, key, other } = property;
  property.other = Reflect.getOwnPropertyDescriptor(holder, key);
  if (other === undefined) Reflect.deleteProperty(holder, key);
  else Reflect.defineProperty(holder, key, other);
}
