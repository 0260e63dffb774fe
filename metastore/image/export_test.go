package image

// OperationCount is the number of operations.
const OperationCount = operationCount
