/**
 * gRPC server reflection. The public class of @grpc/reflection finds reflection.proto through `__dirname`,
 * which fails in a bundle. So this module uses the package's internal implementation class, with a copy of
 * reflection.proto that the build makes.
 */
import { fileURLToPath } from 'node:url';
import { loadSync, type MethodDefinition, type ServiceDefinition } from '@grpc/proto-loader';
import { PROTO_LOADER_OPTS } from '@grpc/reflection/build/src/implementations/common/constants.js';
import { ReflectionV1Implementation } from '@grpc/reflection/build/src/implementations/reflection-v1.js';
import { packageRoot } from '../../host/package_root.ts';

const protocolFile = new URL('dist/program/reflection.proto', packageRoot);

/** Returns the v1 method and its handler, which describes `services` from the .proto `files` in `folder`. */
export function createReflection(
  folder: string,
  files: readonly string[],
  services: string[],
): { readonly method: MethodDefinition<object, object>; readonly respond: (request: object) => object } {
  const described = loadSync([...files], { includeDirs: [folder], keepCase: true });
  const reflection = new ReflectionV1Implementation(described, { services });
  const protocol = loadSync(fileURLToPath(protocolFile), PROTO_LOADER_OPTS);
  const service = protocol['grpc.reflection.v1.ServerReflection'] as ServiceDefinition;
  return {
    method: service['ServerReflectionInfo'] as MethodDefinition<object, object>,
    respond: (request) => reflection.handleServerReflectionRequest(request),
  };
}
