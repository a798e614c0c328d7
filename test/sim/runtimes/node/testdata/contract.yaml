# The names of Node 26, and what a simulated program gets for each. contract.test.ts compares
# each class with what it finds in a running program. Constants that are primitives are left out.
#
#   simulated            The runtime replaces it or some of its members, or each process has its own instance.
#   simulated elsewhere  It is unchanged, and the runtime replaces what it calls or all that calls it.
#   harmless             It is unchanged, and shows nothing of the host.
#   refused              It throws ENOSYS, or it is missing.
#
# For a new name, read its source in Node before you add it. The test cannot tell whether unchanged code is
# harmless: look for clocks, randomness, files, the thread pool and state that outlives a process. If Node's
# modules use a new member of a binding, simulate it, and add a case to newer_apis.mjs.
global globalThis:
  simulated: AbortSignal AggregateError Atomics BigInt BroadcastChannel Buffer CloseEvent Crypto CustomEvent
    DOMException Date Error ErrorEvent EvalError Event File FinalizationRegistry FormData Headers Intl Math
    MessageChannel MessageEvent MessagePort Navigator Number Object Performance PerformanceEntry
    PerformanceMark PerformanceMeasure PerformanceObserver PerformanceObserverEntryList
    PerformanceResourceTiming QuotaExceededError RangeError ReferenceError Reflect Request Response String
    SubtleCrypto SuppressedError SyntaxError Temporal TypeError URIError WeakRef WebAssembly WebSocket
    clearImmediate clearInterval clearTimeout console crypto fetch localStorage navigator performance process
    queueMicrotask sessionStorage setImmediate setInterval setTimeout
  simulated elsewhere: CompressionStream DecompressionStream Storage URL
  harmless: AbortController Array ArrayBuffer AsyncDisposableStack BigInt64Array BigUint64Array Blob Boolean
    ByteLengthQueuingStrategy CountQueuingStrategy CryptoKey DataView DisposableStack EventTarget
    Float16Array Float32Array Float64Array Function Int16Array Int32Array Int8Array Iterator JSON Map
    Promise Proxy ReadableByteStreamController ReadableStream ReadableStreamBYOBReader
    ReadableStreamBYOBRequest ReadableStreamDefaultController ReadableStreamDefaultReader RegExp Set
    SharedArrayBuffer Symbol TextDecoder TextDecoderStream TextEncoder TextEncoderStream TransformStream
    TransformStreamDefaultController URLPattern URLSearchParams Uint16Array Uint32Array Uint8Array
    Uint8ClampedArray WeakMap WeakSet WritableStream WritableStreamDefaultController
    WritableStreamDefaultWriter atob btoa decodeURI decodeURIComponent encodeURI encodeURIComponent escape
    eval global globalThis isFinite isNaN parseFloat parseInt structuredClone unescape
global Math:
  simulated: random
  harmless: abs acos acosh asin asinh atan atan2 atanh cbrt ceil clz32 cos cosh exp expm1 f16round floor
    fround hypot imul log log10 log1p log2 max min pow round sign sin sinh sqrt tan tanh trunc
global Date:
  simulated: now parse prototype
  harmless: UTC
global Temporal.Now:
  simulated: instant plainDateISO plainDateTimeISO plainTimeISO timeZoneId zonedDateTimeISO
global Atomics:
  simulated: notify wait waitAsync
  harmless: add and compareExchange exchange isLockFree load or pause store sub xor
global WebAssembly:
  simulated: CompileError LinkError RuntimeError SuspendError compile compileStreaming instantiate
    instantiateStreaming
  harmless: Exception Global Instance JSTag Memory Module Suspending Table Tag promising validate
global Buffer:
  simulated: allocUnsafe allocUnsafeSlow concat copyBytesFrom from
  harmless: alloc byteLength compare fromBase64 fromHex isBuffer isEncoding of prototype stringLength
global navigator:
  simulated: hardwareConcurrency language languages locks platform
  harmless: userAgent
global navigator.locks:
  refused: query request
global crypto:
  simulated: getRandomValues randomUUID subtle
global crypto.subtle:
  simulated: decapsulateBits decapsulateKey decrypt deriveBits deriveKey digest encapsulateBits
    encapsulateKey encrypt exportKey generateKey getPublicKey importKey sign unwrapKey verify wrapKey
modules:
  simulated: _http_common async_hooks buffer child_process cluster console crypto domain fs fs/promises http
    http2 https inspector inspector/promises module os perf_hooks process repl sqlite sys timers
    timers/promises tls trace_events tty util v8 vm wasi worker_threads zlib
  simulated elsewhere: _http_agent _http_client _http_incoming _http_outgoing _http_server _tls_common
    _tls_wrap dgram diagnostics_channel dns dns/promises https net readline readline/promises
  harmless: assert assert/strict constants events path path/posix path/win32 punycode querystring sea stream
    stream/consumers stream/promises stream/web string_decoder url util/types
  refused: ffi test test/reporters
module process:
  simulated: _events _getActiveHandles _getActiveRequests _kill _rawDebug abort
    addUncaughtExceptionCaptureCallback argv availableMemory binding chdir constrainedMemory cpuUsage cwd
    dlopen emitWarning env execArgv exit features finalization getActiveResourcesInfo getBuiltinModule getegid
    geteuid getgid getgroups getuid hasUncaughtExceptionCaptureCallback hrtime initgroups kill loadEnvFile
    mainModule memoryUsage nextTick openStdin reallyExit release report resourceUsage setSourceMapsEnabled
    setUncaughtExceptionCaptureCallback setegid seteuid setgid setgroups setuid stderr stdin stdout
    threadCpuUsage umask uptime versions
  harmless: allowedNodeEnvironmentFlags config ref unref
  refused: _debugEnd _debugProcess _fatalException _linkedBinding _preload_modules
    _startProfilerIdleNotifier _stopProfilerIdleNotifier _tickCallback execve moduleLoadList
    sourceMapsEnabled
module os:
  simulated: arch availableParallelism cpus freemem getPriority homedir hostname loadavg machine
    networkInterfaces platform release setPriority tmpdir totalmem type uptime userInfo version
  harmless: constants endianness
module crypto:
  simulated: DiffieHellman DiffieHellmanGroup ECDH Sign argon2 checkPrime createDiffieHellman
    decapsulate diffieHellman encapsulate generateKey generateKeyPair generateKeyPairSync generateKeySync
    generatePrime generatePrimeSync getRandomValues hkdf pbkdf2 prng pseudoRandomBytes publicEncrypt
    randomBytes randomFill randomFillSync randomInt randomUUID randomUUIDv7 rng scrypt sign subtle verify
    webcrypto
  simulated elsewhere: createDiffieHellmanGroup createECDH createSign getDiffieHellman
  harmless: Certificate Cipheriv Decipheriv Hash Hmac KeyObject Verify X509Certificate argon2Sync
    checkPrimeSync constants createCipheriv createDecipheriv createHash createHmac createMac createPrivateKey
    createPublicKey createSecretKey createVerify getCipherInfo getCiphers getCurves getFips getHashes getMacs
    hash hkdfSync parsePKCS12 pbkdf2Sync privateDecrypt privateEncrypt publicDecrypt scryptSync secureHeapUsed
    timingSafeEqual
  refused: setEngine setFips
module v8:
  simulated: DefaultSerializer Serializer getCppHeapStatistics getHeapCodeStatistics getHeapSpaceStatistics
    getHeapStatistics promiseHooks setFlagsFromString setHeapProfileNearHeapLimit setHeapSnapshotNearHeapLimit
    stopCoverage takeCoverage
  harmless: DefaultDeserializer Deserializer cachedDataVersionTag
    deserialize isStringOneByteRepresentation serialize startupSnapshot
  refused: GCProfiler getHeapSnapshot queryObjects startCpuProfile startHeapProfile writeHeapSnapshot
module vm:
  simulated: Script compileFunction createContext
  simulated elsewhere: runInContext runInNewContext
  harmless: constants createScript isContext runInThisContext
  refused: measureMemory
module util:
  simulated: aborted debug debuglog deprecate parseArgs setTraceSigInt
  simulated elsewhere: debounce getCallSites throttle
  harmless: MIMEParams MIMEType TextDecoder TextEncoder _errnoException _exceptionWithHostPort _extend
    callbackify convertProcessSignalToExitCode diff format formatWithOptions getSystemErrorMap
    getSystemErrorMessage getSystemErrorName inherits inspect isArray isDeepStrictEqual
    isPartialDeepStrictEqual markPromiseAsHandled parseEnv promisify stripVTControlCharacters styleText
    toUSVString transferableAbortController transferableAbortSignal types
module perf_hooks:
  simulated: Performance PerformanceEntry PerformanceMark PerformanceMeasure PerformanceObserver
    PerformanceObserverEntryList PerformanceResourceTiming createSlidingWindowHistogram eventLoopUtilization
    monitorEventLoopDelay performance timerify
  simulated elsewhere: createHistogram importHistogram
  harmless: constants
module perf_hooks.performance:
  simulated: clearMarks clearMeasures clearResourceTimings eventLoopUtilization getEntries
    getEntriesByName getEntriesByType mark markResourceTiming measure nodeTiming now
    setResourceTimingBufferSize timeOrigin timerify toJSON
  harmless: addEventListener dispatchEvent removeEventListener
module zlib:
  simulated elsewhere: BrotliCompress BrotliDecompress Deflate DeflateRaw Gunzip Gzip Inflate InflateRaw
    Unzip ZstdCompress ZstdDecompress brotliCompress brotliDecompress createBrotliCompress
    createBrotliDecompress createDeflate createDeflateRaw createGunzip createGzip createInflate
    createInflateRaw createUnzip createZstdCompress createZstdDecompress deflate deflateRaw gunzip gzip
    inflate inflateRaw unzip zstdCompress zstdDecompress
  harmless: brotliCompressSync brotliDecompressSync codes constants crc32 crc32c deflateRawSync
    deflateSync gunzipSync gzipSync inflateRawSync inflateSync unzipSync zstdCompressSync zstdDecompressSync
  refused: ZipBuffer ZipEntry ZipFile createZipArchive createZipArchiveSync getMaxZipContentSize
    setMaxZipContentSize zipFiles
module worker_threads:
  simulated: BroadcastChannel MessageChannel MessagePort Worker getEnvironmentData locks
    receiveMessageOnPort resourceLimits setEnvironmentData
  harmless: isMarkedAsUntransferable markAsUncloneable markAsUntransferable
  refused: moveMessagePortToContext postMessageToThread
module module:
  simulated: Module _cache _extensions _findPath _initPaths _load _nodeModulePaths _pathCache
    _preloadModules _resolveFilename _resolveLookupPaths builtinModules createRequire enableCompileCache
    findPackageJSON findSourceMap flushCompileCache getCompileCacheDir getSourceMapsSupport globalPaths
    isBuiltin prototype register registerHooks runMain setSourceMapsSupport syncBuiltinESMExports wrap
    wrapper
  harmless: SourceMap constants stripTypeScriptTypes
  refused: _readPackage _stat
module http:
  simulated: CloseEvent MessageEvent WebSocket maxHeaderSize setGlobalProxyFromEnv
  simulated elsewhere: Agent ClientRequest Server createServer get globalAgent request
  harmless: IncomingMessage METHODS OutgoingMessage STATUS_CODES ServerResponse _connectionListener
    isValidHeaderName isValidHeaderValue setMaxIdleHTTPParsers validateHeaderName
    validateHeaderValue websocketMask websocketUnmask
module tls:
  simulated: getCACertificates setDefaultCACertificates
  simulated elsewhere: SecureContext Server TLSSocket connect createSecureContext createServer
  harmless: checkServerIdentity convertALPNProtocols getCertificateCompressionAlgorithms getCiphers
    rootCertificates
module inspector:
  simulated: Session close url
  harmless: DOMStorage Network NetworkResources console
  refused: open waitForDebugger
module sqlite:
  simulated: Database DatabaseSync Session Statement StatementSync backup constants
binding fs:
  simulated: FSReqCallback FileHandle ReadFileJob StatWatcher WriteFileJob access chmod chown close
    copyFile cpSyncCheckPaths cpSyncOverrideFile existsSync fchmod fchown fdatasync fstat fsync ftruncate
    futimes internalModuleStat lchown link lstat lutimes mkdir mkdtemp mkstemp open openFileHandle read
    readBuffers readFileUtf8 readdir readdirRecursive readlink realpath rename rmSync rmdir stat statValues
    statfs symlink unlink utimes writeBuffer writeBuffers writeFileUtf8 writeString
  refused: CpDirJob bigintStatFsValues bigintStatValues cpSyncCopyDir getFormatOfExtensionlessFile
    legacyMainResolve statFsValues
binding fs.FSReqCallback.prototype:
  simulated: cancel
  refused: asyncReset getAsyncContextFrameForDebuggingOnly getAsyncId getProviderType
binding fs_dir:
  simulated: opendir opendirSync
  refused: DirHandle
binding fs_event_wrap:
  simulated: FSEvent
binding fs_event_wrap.FSEvent.prototype:
  simulated: close hasRef owner ref start unref
  refused: asyncReset getAsyncContextFrameForDebuggingOnly getAsyncId getProviderType initialized
binding timers:
  simulated: getLibuvNow immediateInfo scheduleTimer timeoutInfo toggleImmediateRef toggleTimerRef
  refused: setupTimers
binding performance:
  simulated: loopIdleTime milestones now observerCounts setupObservers updateGarbageCollectionTracking
    uvMetricsInfo
  simulated elsewhere: Histogram SlidingWindowHistogram createELDHistogram notify uvMetricsBigIntBuffer
    uvMetricsBuffer
  harmless: constants markBootstrapComplete
binding performance.Histogram.prototype:
  simulated elsewhere: qrde
  harmless: add cliffsD cohensD countBigInt diff exceedsBigInt export ksTest linearBuckets logBuckets
    mannWhitneyTest maxBigInt meanCI minBigInt percentileBigInt percentileCI percentiles percentilesAt
    percentilesBigInt recordCorrected resetCount snapshot subtract welchTest
binding process_methods:
  simulated: _rawDebug abort chdir cpuUsage cwd hrtime hrtimeBuffer loadEnvFile memoryUsage
    resourceUsage rss threadCpuUsage umask
  refused: _debugEnd _debugProcess _getActiveHandles _getActiveRequests _kill availableMemory
    causeSegfault constrainedMemory dlopen dlopenBinary execve getActiveResourcesInfo hrtimeBigInt
    patchProcessObject reallyExit resetStdioForTesting setEmitWarningSync uptime
binding credentials:
  simulated: initgroups setegid seteuid setgid setgroups setuid
  refused: getTempDir getegid geteuid getgid getgroups getuid safeGetenv
binding process_wrap:
  simulated: Process getEnvPairs
  harmless: constants
binding process_wrap.Process.prototype:
  simulated: close kill ref spawn unref
  refused: asyncReset getAsyncContextFrameForDebuggingOnly getAsyncId getProviderType hasRef
binding spawn_sync:
  simulated: spawn
binding tcp_wrap:
  simulated: TCP
  harmless: TCPConnectWrap constants
binding tcp_wrap.TCP.prototype:
  simulated: bind bind6 close connect connect6 getTypeOfService getpeername getsockname hasRef listen
    readStart readStop ref reset setBlocking setKeepAlive setNoDelay setTypeOfService shutdown unref
    useUserBuffer writeAsciiString writeBuffer writeLatin1String writeQueueSize writeUcs2String
    writeUtf8String writev
  harmless: _externalStream asyncReset bytesRead bytesWritten fd getAsyncContextFrameForDebuggingOnly
    getAsyncId getProviderType owner
  refused: hasPendingRead open
binding pipe_wrap:
  simulated: Pipe
  harmless: PipeConnectWrap constants
binding pipe_wrap.Pipe.prototype:
  simulated: bind close connect fchmod hasRef listen readStart readStop ref setBlocking shutdown unref
    useUserBuffer writeAsciiString writeBuffer writeLatin1String writeQueueSize writeUcs2String
    writeUtf8String writev
  harmless: _externalStream asyncReset bytesRead bytesWritten fd getAsyncContextFrameForDebuggingOnly
    getAsyncId getProviderType
  refused: hasPendingRead open
binding udp_wrap:
  simulated: UDP
  harmless: SendWrap constants
binding udp_wrap.UDP.prototype:
  simulated: addMembership addSourceSpecificMembership bind bind6 bufferSize close connect connect6
    disconnect dropMembership dropSourceSpecificMembership getAsyncId getSendQueueCount getSendQueueSize
    getpeername getsockname hasRef recvStart recvStop ref send send6 setBroadcast setMulticastInterface
    setMulticastLoopback setMulticastTTL setTTL unref
  harmless: owner
  refused: asyncReset fd getAsyncContextFrameForDebuggingOnly getProviderType open
binding cares_wrap:
  simulated: ChannelWrap getaddrinfo getnameinfo
  harmless: GetAddrInfoReqWrap GetNameInfoReqWrap QueryReqWrap canonicalizeIP convertIpv6StringToBuffer
    strerror
binding cares_wrap.ChannelWrap.prototype:
  simulated: cancel getHostByAddr getServers queryA queryAaaa queryAny queryCaa queryCname queryMx
    queryNaptr queryNs queryPtr querySoa querySrv queryTlsa queryTxt setLocalAddress setServers
  refused: asyncReset getAsyncContextFrameForDebuggingOnly getAsyncId getProviderType
binding tls_wrap:
  simulated: TLSWrap wrap
  harmless: hasOpenSSLErrorForTesting injectOpenSSLErrorForTesting
binding tls_wrap.TLSWrap.prototype:
  simulated: certCbDone clientHelloDone destroySSL enableALPNCb enableCertCb enableKeylogCallback
    enablePskCallback enableSessionCallbacks enableTrace exportKeyingMaterial getALPNNegotiatedProtocol
    getCertificate getCipher getEphemeralKeyInfo getFinished getPeerCertificate getPeerFinished
    getPeerX509Certificate getProtocol getServername getSession getSharedSigalgs getTLSTicket
    getX509Certificate hasPeerCertificate isSessionReused loadSession newSessionDone readStart readStop
    receive renegotiate requestOCSP setALPNProtocols setKeyCert setMaxSendFragment setOCSPResponse
    setPskIdentityHint setServername setSession setVerifyMode shutdown start useUserBuffer verifyError
    writeAsciiString writeBuffer writeLatin1String writeQueueSize writeUcs2String writeUtf8String
    writesIssuedByPrevListenerDone writev
  simulated elsewhere: bind bind6 close connect connect6 getpeername getsockname hasPendingRead listen
    open ref setBlocking setKeepAlive setNoDelay setPendingInstances setSimultaneousAccepts unref
  harmless: _externalStream asyncReset bytesRead bytesWritten fd getAsyncContextFrameForDebuggingOnly
    getAsyncId getProviderType
binding crypto:
  simulated: SecureContext Sign
  simulated elsewhere: AESCipherJob Argon2Job ChaCha20Poly1305CipherJob CheckPrimeJob DHBitsJob
    DhKeyPairGenJob DiffieHellman DiffieHellmanGroup DsaKeyPairGenJob ECDH EcKeyPairGenJob HKDFJob HashJob
    HmacJob KEMDecapsulateJob KEMEncapsulateJob KangarooTwelveJob KmacJob NamedKeyPairGenJob PBKDF2Job
    RSACipherJob RandomBytesJob RandomPrimeJob RsaKeyPairGenJob ScryptJob SecretKeyGenJob SignJob
    TurboShakeJob getExtraCACertificates getSystemCACertificates getUserRootCertificates publicEncrypt
    randomFillSync resetRootCertStore setEngine setFipsCrypto
  harmless: CipherBase ECDHConvertKey Hash Hmac KeyObjectHandle Mac Verify certExportChallenge
    certExportPublicKey certVerifySpkac createCryptoKeyClass createNativeKeyObjectClass
    createX509CertificateClass getBundledRootCertificates getCachedAliases getCachedMacAliases
    getCertificateCompressionAlgorithms getCipherInfo getCiphers getCryptoKeySlots getCurves getFipsCrypto
    getFipsCryptoGeneration getHashes getKeyObjectSlots getMacs getOpenSSLSecLevelCrypto getSSLCiphers
    getX509CertificateSnapshot isCryptoKey isKeyAlgorithmAvailable isKeyObject isX509Certificate oneShotDigest
    parsePKCS12 parseX509 parseX509Snapshot privateDecrypt privateEncrypt publicDecrypt secureBuffer
    secureHeapUsed setupFipsIndicatorChannel startLoadingCertificatesOffThread testFipsCrypto timingSafeEqual
binding crypto.SecureContext.prototype:
  simulated: addCACert addCRL addRootCerts close enableTicketKeyCallback getCertificate getIssuer
    getMaxProto getMinProto getTicketKeys init loadPKCS12 setAllowPartialTrustChain setCert
    setCertificateCompression setCipherSuites setCiphers setClientCertEngine setDHParam setECDHCurve
    setEngineKey setKey setMaxProto setMinProto setOptions setSessionIdContext setSessionTimeout setSigalgs
    setTicketKeys useOwnCA
  refused: _external
binding http_parser:
  simulated: ConnectionsList HTTPParser
  harmless: allMethods methods
binding http_parser.HTTPParser.prototype:
  simulated: initialize
  harmless: asyncReset close consume execute finish free getAsyncContextFrameForDebuggingOnly getAsyncId
    getCurrentBuffer getProviderType pause remove resume unconsume
binding http_parser.ConnectionsList.prototype:
  simulated: active all expired idle
binding http2:
  simulated: Http2Session setCallbackFunctions
  harmless: Http2Stream constants nameForErrorCode nghttp2ErrorString optionsBuffer
    packSettings refreshDefaultSettings sessionState sessionStats settingsBuffer streamState streamStats
binding zlib:
  simulated: BrotliDecoder BrotliEncoder Zlib ZstdCompress ZstdDecompress
  harmless: crc32 crc32c
binding zlib.Zlib.prototype:
  simulated: init write
  harmless: asyncReset close getAsyncContextFrameForDebuggingOnly getAsyncId getProviderType jsref
    params reset writeSync
