/**
 * The exports of Node's modules that a simulated program may use. Whatever is not listed is refused by name,
 * so an export of a later release of Node cannot reach the real computer.
 *
 * Before you add a name, read its source in Node. Look for clocks, randomness, files, promises, the thread
 * pool and state that outlives a process. `process` is listed with the globals (global_names.ts).
 */

/**
 * - `pure`: Node's own export. It computes a result from its arguments.
 * - `simulated`: it belongs to the process, in both runtimes.
 * - `nodeOnly`: `node()` provides it, and a callback program cannot use it.
 * - `refused`: neither runtime provides it.
 */
export type ExportClass = 'pure' | 'simulated' | 'nodeOnly' | 'refused';

const listed: Readonly<Record<string, Partial<Record<ExportClass, string>>>> = {
  _http_agent: { nodeOnly: 'Agent globalAgent hasPendingRead' },
  _http_client: { nodeOnly: 'ClientRequest' },
  _http_common: {
    nodeOnly: `HTTPParser _checkInvalidHeaderChar _checkIsHttpToken calculateLenientFlags chunkExpression
      continueExpression freeParser isLenient kIncomingMessage kSkipPendingData methods parsers prepareError`,
  },
  _http_incoming: {
    nodeOnly: `IncomingMessage asciiEqualIgnoreCase getRawHeader kDetachAbortSignal kHeadersCount readStart
      readStop`,
  },
  _http_outgoing: {
    nodeOnly: `OutgoingMessage isValidHeaderName isValidHeaderValue kHighWaterMark kUniqueHeaders
      parseUniqueHeadersOption validateHeaderName validateHeaderValue`,
  },
  _http_server: {
    nodeOnly: `STATUS_CODES Server ServerResponse _connectionListener httpServerPreClose
      kConnectionsCheckingInterval kServerResponse setupConnectionsTracking storeHTTPOptions`,
  },
  _tls_common: { nodeOnly: 'SecureContext createSecureContext translatePeerCertificate' },
  _tls_wrap: { nodeOnly: 'Server TLSSocket connect createServer' },
  assert: {
    pure: `AssertionError deepEqual deepStrictEqual doesNotMatch doesNotThrow equal fail ifError match
      notDeepEqual notDeepStrictEqual notEqual notStrictEqual ok partialDeepStrictEqual strictEqual throws`,
    simulated: 'Assert doesNotReject rejects strict',
  },
  async_hooks: {
    pure: 'asyncWrapProviders',
    simulated: 'AsyncLocalStorage AsyncResource executionAsyncId triggerAsyncId',
    nodeOnly: 'createHook executionAsyncResource',
  },
  buffer: {
    pure: 'atob btoa constants isAscii isLatin1 isUtf8 kMaxLength kStringMaxLength transcode',
    simulated: 'Blob Buffer File',
    nodeOnly: 'resolveObjectURL',
  },
  child_process: {
    nodeOnly: 'ChildProcess _forkChild exec execFile execFileSync execSync fork spawn spawnSync',
  },
  cluster: {
    simulated: 'isMaster isPrimary isWorker',
    // Only a worker has `_getServer` and `_setupWorker`.
    nodeOnly: `Worker _events _eventsCount _getServer _maxListeners _setupWorker disconnect fork
      schedulingPolicy settings setupMaster setupPrimary workers`,
  },
  constants: { pure: 'defaultCipherList defaultCoreCipherList' },
  crypto: {
    pure: `Certificate Cipheriv Decipheriv Hash Hmac KeyObject Verify X509Certificate argon2Sync
      checkPrimeSync constants createMac createPrivateKey createPublicKey createSecretKey createVerify
      getCipherInfo getCiphers getCurves getFips getHashes getMacs hash hkdfSync parsePKCS12 pbkdf2Sync
      privateDecrypt privateEncrypt publicDecrypt scryptSync secureHeapUsed timingSafeEqual`,
    simulated: `DiffieHellman DiffieHellmanGroup ECDH Sign argon2 checkPrime createCipheriv createDecipheriv
      createDiffieHellman createDiffieHellmanGroup createECDH createHash createHmac createSign decapsulate
      diffieHellman fips generateKey generateKeyPair generateKeyPairSync generateKeySync generatePrime
      generatePrimeSync getDiffieHellman getRandomValues hkdf pbkdf2 prng pseudoRandomBytes publicEncrypt
      randomBytes randomFill randomFillSync randomInt randomUUID randomUUIDv7 rng scrypt sign subtle verify
      webcrypto`,
    nodeOnly: 'encapsulate',
    refused: 'setEngine setFips',
  },
  dgram: { nodeOnly: 'Socket createSocket' },
  diagnostics_channel: {
    simulated: `BoundedChannel Channel boundedChannel channel hasSubscribers subscribe tracingChannel
      unsubscribe`,
  },
  dns: {
    simulated: 'promises',
    nodeOnly: `Resolver getDefaultResultOrder getServers lookup lookupService resolve resolve4 resolve6
      resolveAny resolveCaa resolveCname resolveMx resolveNaptr resolveNs resolvePtr resolveSoa resolveSrv
      resolveTlsa resolveTxt reverse setDefaultResultOrder setServers`,
  },
  'dns/promises': {
    nodeOnly: `Resolver getDefaultResultOrder getServers lookup lookupService resolve resolve4 resolve6
      resolveAny resolveCaa resolveCname resolveMx resolveNaptr resolveNs resolvePtr resolveSoa resolveSrv
      resolveTlsa resolveTxt reverse setDefaultResultOrder setServers`,
  },
  domain: { nodeOnly: 'Domain _stack active create createDomain' },
  events: {
    simulated: `EventEmitter EventEmitterAsyncResource addAbortListener captureRejectionSymbol
      captureRejections defaultMaxListeners errorMonitor getEventListeners getMaxListeners init
      kMaxEventTargetListeners kMaxEventTargetListenersWarned listenerCount on once setMaxListeners
      usingDomains`,
  },
  ffi: {
    refused: `DynamicLibrary dlclose dlopen dlsym exportArrayBuffer exportArrayBufferView exportBuffer
      exportString getCurrentEventLoop getFloat32 getFloat64 getInt16 getInt32 getInt64 getInt8 getRawPointer
      getUint16 getUint32 getUint64 getUint8 setFloat32 setFloat64 setInt16 setInt32 setInt64 setInt8
      setUint16 setUint32 setUint64 setUint8 suffix toArrayBuffer toBuffer toString types`,
  },
  fs: {
    pure: 'Dirent Stats _toUnixTimestamp',
    simulated: 'constants promises',
    nodeOnly: `Dir FileReadStream FileWriteStream ReadStream Utf8Stream WriteStream access accessSync
      appendFile appendFileSync chmod chmodSync chown chownSync close closeSync copyFile copyFileSync cp
      cpSync createReadStream createWriteStream exists existsSync fchmod fchmodSync fchown fchownSync
      fdatasync fdatasyncSync fstat fstatSync fsync fsyncSync ftruncate ftruncateSync futimes futimesSync glob
      globSync lchmod lchmodSync lchown lchownSync link linkSync lstat lstatSync lutimes lutimesSync mkdir
      mkdirSync mkdtemp mkdtempDisposableSync mkdtempSync mkstemp mkstempSync open openAsBlob openAsBlobSync
      openSync opendir opendirSync read readFile readFileSync readSync readdir readdirSync readlink
      readlinkSync readv readvSync realpath realpathSync rename renameSync rm rmSync rmdir rmdirSync stat
      statSync statfs statfsSync symlink symlinkSync truncate truncateSync unlink unlinkSync unwatchFile
      utimes utimesSync watch watchFile write writeFile writeFileSync writeSync writev writevSync`,
  },
  'fs/promises': {
    simulated: 'constants',
    nodeOnly: `access appendFile chmod chown copyFile cp glob lchmod lchown link lstat lutimes mkdir mkdtemp
      mkdtempDisposable mkstemp open opendir readFile readdir readlink realpath rename rm rmdir stat statfs
      symlink truncate unlink utimes watch writeFile`,
  },
  http: {
    pure: `METHODS STATUS_CODES isValidHeaderName isValidHeaderValue validateHeaderName validateHeaderValue
      websocketMask websocketUnmask`,
    simulated: 'Agent globalAgent maxHeaderSize',
    nodeOnly: `ClientRequest CloseEvent IncomingMessage MessageEvent OutgoingMessage Server ServerResponse
      WebSocket _connectionListener createServer get request setGlobalProxyFromEnv setMaxIdleHTTPParsers`,
  },
  http2: {
    pure: 'constants getDefaultSettings getPackedSettings getUnpackedSettings sensitiveHeaders',
    nodeOnly: `Http2ServerRequest Http2ServerResponse connect createSecureServer createServer
      performServerHandshake`,
  },
  https: { simulated: 'Agent globalAgent', nodeOnly: 'Server createServer get request' },
  inspector: {
    simulated: 'close url',
    nodeOnly: 'DOMStorage Network NetworkResources Session console',
    refused: 'open waitForDebugger',
  },
  module: {
    pure: 'SourceMap builtinModules constants isBuiltin stripTypeScriptTypes',
    simulated: 'Module createRequire enableCompileCache findSourceMap flushCompileCache getCompileCacheDir',
    nodeOnly: `_cache _extensions _findPath _initPaths _load _nodeModulePaths _pathCache _preloadModules
      _resolveFilename _resolveLookupPaths findPackageJSON getSourceMapsSupport globalPaths register
      registerHooks runMain setSourceMapsSupport syncBuiltinESMExports wrap wrapper`,
    refused: '_readPackage _stat',
  },
  net: {
    pure: 'BlockList SocketAddress isIP isIPv4 isIPv6',
    nodeOnly: `BoundSocket Server Socket Stream _TransferredBoundSocket _createServerHandle _normalizeArgs
      connect createConnection createServer getDefaultAutoSelectFamily
      getDefaultAutoSelectFamilyAttemptTimeout setDefaultAutoSelectFamily
      setDefaultAutoSelectFamilyAttemptTimeout`,
  },
  os: {
    pure: 'endianness',
    simulated: `arch availableParallelism constants cpus devNull freemem getPriority homedir hostname loadavg
      machine networkInterfaces platform release tmpdir totalmem type uptime userInfo version`,
    nodeOnly: 'setPriority',
  },
  path: {
    simulated: `_makeLong basename delimiter dirname extname format isAbsolute join matchesGlob normalize
      parse posix relative resolve sep toNamespacedPath win32`,
  },
  perf_hooks: {
    pure: 'constants',
    simulated: `Performance PerformanceEntry PerformanceMark PerformanceMeasure PerformanceObserver
      PerformanceObserverEntryList PerformanceResourceTiming createHistogram eventLoopUtilization performance
      timerify`,
    nodeOnly: 'createSlidingWindowHistogram importHistogram monitorEventLoopDelay',
  },
  punycode: { simulated: 'decode encode toASCII toUnicode ucs2 version' },
  querystring: { pure: 'decode encode escape parse stringify unescape unescapeBuffer' },
  readline: {
    simulated: `Interface clearLine clearScreenDown createInterface cursorTo emitKeypressEvents moveCursor
      promises`,
  },
  'readline/promises': { simulated: 'Interface Readline createInterface' },
  repl: {
    refused: `REPLServer REPL_MODE_SLOPPY REPL_MODE_STRICT Recoverable _builtinLibs builtinModules
      isValidSyntax start writer`,
  },
  sea: { pure: 'getAsset getAssetAsBlob getAssetKeys getRawAsset isSea' },
  sqlite: { nodeOnly: 'Database DatabaseSync Session Statement StatementSync backup constants' },
  stream: {
    simulated: `Duplex PassThrough Readable Stream Transform Writable _isArrayBufferView _isUint8Array
      _uint8ArrayToBuffer addAbortSignal compose destroy duplexPair finished getDefaultHighWaterMark
      isDestroyed isDisturbed isErrored isReadable isWritable pipeline promises setDefaultHighWaterMark`,
  },
  'stream/consumers': { simulated: 'arrayBuffer blob buffer bytes json text' },
  'stream/promises': { simulated: 'finished pipeline' },
  'stream/web': {
    simulated: `ByteLengthQueuingStrategy CompressionStream CountQueuingStrategy DecompressionStream
      ReadableByteStreamController ReadableStream ReadableStreamBYOBReader ReadableStreamBYOBRequest
      ReadableStreamDefaultController ReadableStreamDefaultReader ReadableStreamTee TextDecoderStream
      TextEncoderStream TransformStream TransformStreamDefaultController WritableStream
      WritableStreamDefaultController WritableStreamDefaultWriter`,
  },
  string_decoder: { pure: 'StringDecoder' },
  test: {
    refused: `after afterEach assert before beforeEach describe expectFailure getTestContext it mock only run
      skip snapshot suite test todo`,
  },
  'test/reporters': { refused: 'dot junit lcov spec tap' },
  timers: {
    simulated: 'clearImmediate clearInterval clearTimeout promises setImmediate setInterval setTimeout',
  },
  'timers/promises': { simulated: 'scheduler setImmediate setInterval setTimeout' },
  tls: {
    pure: `checkServerIdentity convertALPNProtocols getCertificateCompressionAlgorithms getCiphers
      rootCertificates`,
    nodeOnly: `SecureContext Server TLSSocket connect createSecureContext createServer getCACertificates
      setDefaultCACertificates`,
  },
  trace_events: { simulated: 'getEnabledCategories', refused: 'createTracing' },
  tty: { simulated: 'isatty', refused: 'ReadStream WriteStream' },
  url: {
    pure: `URL URLPattern URLSearchParams Url domainToASCII domainToUnicode fileURLToPath fileURLToPathBuffer
      format parse resolve resolveObject urlToHttpOptions`,
    simulated: 'pathToFileURL',
  },
  util: {
    pure: `MIMEParams MIMEType TextDecoder TextEncoder _errnoException _exceptionWithHostPort _extend
      convertProcessSignalToExitCode diff format formatWithOptions getSystemErrorMap getSystemErrorMessage
      getSystemErrorName inherits inspect isArray isDeepStrictEqual isPartialDeepStrictEqual parseEnv
      stripVTControlCharacters toUSVString`,
    simulated: `aborted callbackify debounce debug debuglog deprecate getCallSites markPromiseAsHandled
      parseArgs promisify styleText throttle types`,
    nodeOnly: 'setTraceSigInt transferableAbortController transferableAbortSignal',
  },
  'util/types': {
    pure: `isAnyArrayBuffer isArgumentsObject isArrayBuffer isArrayBufferView isBigInt64Array isBigIntObject
      isBigUint64Array isBooleanObject isBoxedPrimitive isCryptoKey isDataView isDate isExternal
      isFloat16Array isFloat32Array isFloat64Array isGeneratorFunction isGeneratorObject isInt16Array
      isInt32Array isInt8Array isKeyObject isMap isMapIterator isModuleNamespaceObject isNativeError
      isNumberObject isProxy isRegExp isSet isSetIterator isSharedArrayBuffer isStringObject isSymbolObject
      isTypedArray isUint16Array isUint32Array isUint8Array isUint8ClampedArray isWeakMap isWeakSet`,
    simulated: 'isAsyncFunction isPromise',
  },
  v8: {
    pure: 'DefaultDeserializer Deserializer cachedDataVersionTag deserialize isStringOneByteRepresentation',
    simulated: `DefaultSerializer Serializer getCppHeapStatistics getHeapCodeStatistics getHeapSpaceStatistics
      getHeapStatistics serialize startupSnapshot`,
    nodeOnly: `promiseHooks setFlagsFromString setHeapProfileNearHeapLimit setHeapSnapshotNearHeapLimit
      stopCoverage takeCoverage`,
    refused: 'GCProfiler getHeapSnapshot queryObjects startCpuProfile startHeapProfile writeHeapSnapshot',
  },
  vm: {
    pure: 'constants isContext',
    nodeOnly: `Script compileFunction createContext createScript runInContext runInNewContext
      runInThisContext`,
    refused: 'measureMemory',
  },
  wasi: { refused: 'WASI' },
  worker_threads: {
    pure: 'SHARE_ENV isMarkedAsUntransferable markAsUncloneable markAsUntransferable',
    simulated: 'isInternalThread isMainThread parentPort resourceLimits threadId threadName workerData',
    nodeOnly: `BroadcastChannel MessageChannel MessagePort Worker getEnvironmentData locks
      receiveMessageOnPort setEnvironmentData`,
    refused: 'moveMessagePortToContext postMessageToThread',
  },
  zlib: {
    simulated: `BrotliCompress BrotliDecompress Deflate DeflateRaw Gunzip Gzip Inflate InflateRaw Unzip
      ZstdCompress ZstdDecompress brotliCompress brotliCompressSync brotliDecompress brotliDecompressSync
      codes constants crc32 crc32c createBrotliCompress createBrotliDecompress createDeflate createDeflateRaw
      createGunzip createGzip createInflate createInflateRaw createUnzip createZstdCompress
      createZstdDecompress deflate deflateRaw deflateRawSync deflateSync gunzip gunzipSync gzip gzipSync
      inflate inflateRaw inflateRawSync inflateSync unzip unzipSync zstdCompress zstdCompressSync
      zstdDecompress zstdDecompressSync`,
    refused: `ZipBuffer ZipEntry ZipFile createZipArchive createZipArchiveSync getMaxZipContentSize
      setMaxZipContentSize zipFiles`,
  },
};

/** The modules that have the same names as another. */
const twins: Readonly<Record<string, string>> = {
  'assert/strict': 'assert',
  'inspector/promises': 'inspector',
  'path/posix': 'path',
  'path/win32': 'path',
  sys: 'util',
};

const parsed = new Map<string, ReadonlyMap<string, ExportClass>>();

/** Returns the classes of a module's exports, unless it is not listed. `id` has no `node:` prefix. */
export function listedExports(id: string): ReadonlyMap<string, ExportClass> | undefined {
  const key = Object.hasOwn(twins, id) ? (twins[id] as string) : id;
  if (!Object.hasOwn(listed, key)) return undefined;
  return parsed.getOrInsertComputed(key, () => {
    const classes = Object.entries(listed[key] ?? {}) as [ExportClass, string][];
    return new Map(classes.flatMap(([kind, names]) => names.split(/\s+/).map((name) => [name, kind])));
  });
}

/** Whether an export is a number or a string with a name such as `Z_OK`. Those are pure, and not listed. */
export function isConstant(exports: object, name: string): boolean {
  if (!/^[A-Z][A-Z\d]*(?:_\w+)?$/.test(name)) return false;
  return ['number', 'string'].includes(typeof Reflect.get(exports, name));
}

/** Returns the names in `exports`, which is an instance of the module `id`, that are not listed. */
export function unlistedExports(id: string, exports: object): string[] {
  const classes = listedExports(id);
  const ofFunctions = typeof exports === 'function' ? ['length', 'name', 'prototype'] : [];
  return Object.getOwnPropertyNames(exports).filter(
    (name) => classes?.has(name) !== true && !ofFunctions.includes(name) && !isConstant(exports, name),
  );
}
