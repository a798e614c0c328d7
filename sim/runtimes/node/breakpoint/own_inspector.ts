/** A session with the inspector of the current thread, which responds synchronously. */
import { type Debugger, type Runtime, Session } from 'node:inspector';

export class OwnInspector extends Session {
  /** The inspector refers to values by ids. They pass through this object to become real ones, and back. */
  private readonly slot = { value: undefined as unknown };
  private readonly slotId: string | undefined;

  constructor() {
    super();
    this.connect();
    const expression = '__detcdSlot';
    Reflect.set(globalThis, expression, this.slot);
    this.slotId = this.call<Runtime.EvaluateReturnType>('Runtime.evaluate', { expression }).result.objectId;
    Reflect.deleteProperty(globalThis, expression);
  }

  /** Calls a method of the inspector's protocol, and throws its error. */
  // oxlint-disable-next-line typescript/no-unnecessary-type-parameters -- the method decides the type
  call<Result>(method: string, parameters: object = {}): Result {
    let [failure, response]: [Error | null, unknown] = [null, undefined];
    this.post(method, parameters, (error, result) => ([failure, response] = [error, result]));
    if (failure !== null) throw failure;
    return response as Result;
  }

  /** Returns the value that the inspector has described. */
  realValueOf({ objectId, value, unserializableValue }: Runtime.RemoteObject): unknown {
    this.call('Runtime.callFunctionOn', {
      objectId: this.slotId,
      functionDeclaration: 'function (value) { this.value = value; }',
      arguments: [{ objectId, value, unserializableValue }],
    });
    return this.slot.value;
  }

  /** Returns the id of a function's script. Its name is ambiguous, as every project is mounted at /app. */
  scriptIdOf(inScript: object): string {
    const propertiesOf = (objectId: string | undefined): Runtime.GetPropertiesReturnType =>
      this.call('Runtime.getProperties', { objectId, ownProperties: true });
    this.slot.value = inScript;
    const { internalProperties = [] } = propertiesOf(propertiesOf(this.slotId).result[0]?.value?.objectId);
    const location = internalProperties.find(({ name }) => name === '[[FunctionLocation]]');
    return (Object(location?.value?.value) as Debugger.Location).scriptId;
  }
}
